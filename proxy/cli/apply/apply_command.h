// `quorate diff` and `quorate apply`. Both compare a file with what a proxy and its cluster use
// (comparison.h). `apply` then shows the plan of control/apply/apply_plan.h, asks, and runs each
// step as the operator's own command would.
#pragma once

#include <iosfwd>
#include <string>

#include "proxy/cli/backup/commands.h"
#include "proxy/cli/change/change_command.h"

namespace quorate::cli {

struct ApplyOptions {
  std::string file;  ///< empty for the proxy's own file
  /// The admin address, the pool, and the flags that `apply` shares with the other changes.
  ChangeOptions change;
  bool takes_admin_from_file = false;
  std::string plan;  ///< the id that the plan must have, or empty
  bool allows_hidden_keys = false;
  bool allows_plaintext = false;  ///< the encryption of a prefix may end
  backup::LoginOptions login;     ///< for `pool reencrypt`
  bool prunes = false;            ///< pools may be removed
};

/// Returns kExitFailed if there are differences.
int run_diff(const ApplyOptions& options, std::ostream& out, std::ostream& err);
int run_apply(const ApplyOptions& options, std::istream& in, std::ostream& out, std::ostream& err);

}  // namespace quorate::cli
