// The command lines of `quorate backup`, `restore` and `import redis`. commands.h has the commands.
#pragma once

#include <CLI/CLI.hpp>

namespace quorate::cli {

/// The command that runs sets `result` to its exit code. REQUIRES: `app` has the command `import`.
void add_backup_commands(CLI::App& app, int& result);

}  // namespace quorate::cli
