// The options of `quorate pool rollout`, and its wait. run_change() does the rest.
#pragma once

#include <iosfwd>

#include <CLI/CLI.hpp>

#include "proxy/admin/command_replies.h"
#include "proxy/cli/change/change_command.h"

namespace quorate::cli {

void add_rollout_options(CLI::App& command, ChangeOptions& change);

/// Waits until the rollout is complete, for a minute at most. `done` is the proxy's reply to the
/// change. Returns the exit code.
int await_rollout(const ChangeOptions& options, const admin::ChangeReply& done, std::ostream& err);

}  // namespace quorate::cli
