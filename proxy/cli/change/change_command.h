// The commands of `quorate member`, `backend` and `pool` that change the cluster, through any of
// its proxies: show the plan, ask, send the change, and wait until it has taken effect.
#pragma once

#include <iosfwd>
#include <optional>
#include <string>

#include "consensus/base/time.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/output_form.h"
#include "proxy/control/changes/operator_request.h"

namespace quorate::cli {

/// A requested change: what the proxy gets, and how the command line goes about it.
struct ChangeOptions {
  std::string admin = kDefaultAdmin;
  control::OperatorRequest request;
  std::optional<base::Duration> over;  ///< a new backend gets its keys in steps, within this time
  OutputForm form = OutputForm::kLines;
  bool yes = false;
  bool cancels = false;      ///< the pool's migration
  bool moves_keys = false;   ///< the plan includes a count of orphaned keys
  bool dangerous = false;    ///< a plan is shown first
  bool interactive = false;  ///< standard input is a terminal, so a prompt is possible
  bool wait = true;          ///< wait until slots have moved, or the servers of a shard are done
  bool terminal = false;     ///< a progress bar may be drawn
};

/// Returns kExitOk if the operator confirms the plan.
int confirm(const ChangeOptions& options, std::istream& in, std::ostream& err);

/// Returns the exit code.
int run_change(const ChangeOptions& options, std::istream& in, std::ostream& out,
               std::ostream& err);

}  // namespace quorate::cli
