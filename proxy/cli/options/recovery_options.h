// Declares the commands for a cluster or a proxy that has failed. run_command_line() calls these.
#pragma once

#include <CLI/CLI.hpp>

#include "proxy/cli/debug/debug_zip_command.h"
#include "proxy/cli/recover_command.h"

namespace quorate::cli {

void add_recover_command(CLI::App& member, RecoverOptions& options, int& result);
void add_debug_command(CLI::App& app, DebugZipOptions& options, int& result);

}  // namespace quorate::cli
