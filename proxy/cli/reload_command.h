// `quorate reload`: makes a running proxy read its configuration again, and prints the changes. A
// file with an error changes nothing. The proxy replies when the reload is complete.
#pragma once

#include <iosfwd>
#include <string>

#include "consensus/base/result.h"
#include "proxy/admin/replies.h"

namespace quorate::cli {

struct ReloadOptions {
  std::string admin = "127.0.0.1:9180";
  bool dry_run = false;
  bool allows_hidden_keys = false;  ///< see control/inspection/hidden_keys.h
  bool force = false;               ///< see control::refusal_for_policies()
};

/// Returns the reply to a reload that has succeeded. Otherwise prints why, and returns the exit
/// code.
base::Result<admin::ReloadReply, int> ask_for_reload(const ReloadOptions& options,
                                                     std::ostream& err);

int run_reload(const ReloadOptions& options, std::ostream& out, std::ostream& err);

}  // namespace quorate::cli
