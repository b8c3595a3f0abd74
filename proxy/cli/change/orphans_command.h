// `quorate backend orphans`, and the handling of orphaned keys (proxy/control/orphans/orphans.h) in
// commands that change a ring. The proxy does the work; this file sends the request and prints the
// counts.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include "proxy/admin/command_replies.h"
#include "proxy/cli/change/change_command.h"

namespace quorate::cli {

/// Prints the counts of each server of `options.request.pool`; deletes with
/// `options.request.deletes_orphans`. Returns the exit code, which is kExitFailed if a server could
/// not be swept.
int run_orphans(const ChangeOptions& options, std::ostream& out, std::ostream& err);

struct KeysInPlan {
  std::vector<std::string> lines;  ///< about orphaned keys, and about keys that would not be found
  bool may_have_keys = true;       ///< false if every server was searched, and has no key
};

/// Counts the keys that `change`, a body for /api/v1/change, affects. With `hides_keys`, the lines
/// say how many keys would not be found.
KeysInPlan keys_in_plan(const ChangeOptions& options, const control::OperatorRequest& change,
                        bool hides_keys);

/// Deletes the orphaned keys that are there before `change` is made. Returns the exit code.
int delete_orphans_before(const ChangeOptions& options, const control::OperatorRequest& change,
                          std::ostream& err);
/// Returns the exit code. Waits until the ring has the change, then deletes the newly orphaned
/// keys. `done` is the proxy's reply to the change.
int delete_orphans_after(const ChangeOptions& options, const admin::ChangeReply& done,
                         std::ostream& err);

}  // namespace quorate::cli
