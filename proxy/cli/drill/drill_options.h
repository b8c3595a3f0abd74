// The command line of `quorate drill`. The commands themselves are in drill_command.h.
#pragma once

#include <CLI/CLI.hpp>

namespace quorate::cli {

/// Adds `drill` and its commands to `app`. The command that runs sets `result` to its exit code.
void add_drill_commands(CLI::App& app, int& result);

}  // namespace quorate::cli
