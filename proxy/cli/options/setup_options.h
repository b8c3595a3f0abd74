// Declares the commands that try, prepare and start a proxy. run_command_line() calls these.
#pragma once

#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "proxy/cli/check/check_command.h"
#include "proxy/cli/playground/playground_command.h"
#include "proxy/process/run.h"

namespace quorate::cli {

/// `words` is the whole command line, with which an upgrade starts the new program.
void add_run_command(CLI::App& app, process::RunOptions& options,
                     const std::vector<std::string>& words, int& result);
void add_playground_command(CLI::App& app, PlaygroundOptions& options, int& result);
void add_check_command(CLI::App& app, CheckOptions& options, int& result);
void add_voter_key_command(CLI::App& member, std::string& file, int& result);
void add_import_command(CLI::App& app, std::string& file, int& result);

}  // namespace quorate::cli
