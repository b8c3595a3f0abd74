// Declares the commands of daily work: those that show a cluster, and those that act on one proxy.
// run_command_line() calls these.
#pragma once

#include <string>

#include <CLI/CLI.hpp>

#include "proxy/cli/reload_command.h"
#include "proxy/cli/ring_command.h"
#include "proxy/cli/status/cluster_command.h"
#include "proxy/cli/top/top_command.h"
#include "proxy/cli/unpause_command.h"
#include "proxy/cli/upgrade_command.h"

namespace quorate::cli {

void add_ring_commands(CLI::App& app, RingOptions& options, std::string& form, int& result);
/// Adds `status`, and the nouns `member`, `backend` and `pool` with the commands that only show.
void add_status_commands(CLI::App& app, ClusterOptions& options, std::string& form, int& result);
void add_top_command(CLI::App& app, TopOptions& options, std::string& form, int& result);
void add_unpause_command(CLI::App& pool, UnpauseOptions& options, int& result);
void add_reload_command(CLI::App& app, ReloadOptions& options, int& result);
void add_upgrade_command(CLI::App& app, UpgradeOptions& options, std::string& form, int& result);

}  // namespace quorate::cli
