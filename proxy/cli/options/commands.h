// Declares the commands with their options. run_command_line() calls these functions. The command
// that runs sets `result` to its exit code, so `result` must outlive `app`.
#pragma once

#include <string>
#include <vector>

#include <CLI/CLI.hpp>

namespace quorate::cli {

/// The commands that show a cluster, and those that act on one proxy. Also adds the nouns `member`,
/// `backend` and `pool`, which the other functions need.
void add_daily_commands(CLI::App& app, int& result);
/// The commands that try, prepare and start a proxy. `words` is the whole command line, with which
/// an upgrade starts the new program.
void add_setup_commands(CLI::App& app, const std::vector<std::string>& words, int& result);
/// `quorate init`. It is declared in init/init_command.cpp.
void add_init_command(CLI::App& app, int& result);
/// `backup`, `restore`, `import redis` and `pool reencrypt`.
/// REQUIRES: `app` has `import` and `pool`.
void add_backup_commands(CLI::App& app, int& result);
/// `group` is `quorate kubernetes`.
void add_backup_job_commands(CLI::App& group, int& result);
/// The commands for a cluster or a proxy that has failed.
void add_recovery_commands(CLI::App& app, int& result);
/// `quorate drill`. The commands themselves are in drill/drill_command.h.
void add_drill_commands(CLI::App& app, int& result);
/// `quorate kubernetes`: the commands that the pods of the Helm chart run. The image has no shell.
void add_kubernetes_commands(CLI::App& app, int& result);

}  // namespace quorate::cli
