// Declares the commands that change a cluster: `apply`, and the single changes of members,
// backends, pools and scripts. run_command_line() calls these.
#pragma once

#include <CLI/CLI.hpp>

#include "proxy/cli/apply/apply_command.h"
#include "proxy/cli/change/change_command.h"

namespace quorate::cli {

/// Adds an option for each agreed setting, whose value goes into `request`.
void add_agreed_settings(CLI::App& command, control::OperatorRequest& request);
/// REQUIRES: `app` has `member`, `backend` and `pool`.
void add_change_commands(CLI::App& app, ChangeOptions& change, int& result);
/// Adds `diff` and `apply`.
void add_apply_commands(CLI::App& app, ApplyOptions& options, int& result);

}  // namespace quorate::cli
