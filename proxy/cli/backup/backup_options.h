// The command lines of the commands in commands.h.
#pragma once

#include <CLI/CLI.hpp>

namespace quorate::cli {

/// The command that runs sets `result` to its exit code. REQUIRES: `app` has `import` and `pool`.
void add_backup_commands(CLI::App& app, int& result);

}  // namespace quorate::cli
