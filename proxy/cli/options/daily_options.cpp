// Declares the commands of daily work.

#include <iostream>
#include <memory>
#include <string_view>

#include "proxy/cli/advise/advise_command.h"
#include "proxy/cli/options/commands.h"
#include "proxy/cli/options/shared_options.h"
#include "proxy/cli/proxy_commands.h"
#include "proxy/cli/ring_command.h"
#include "proxy/cli/status/cluster_command.h"
#include "proxy/cli/top/top_command.h"

namespace quorate::cli {

namespace {

void add_ring_commands(CLI::App& app, int& result) {
  const auto options = std::make_shared<RingOptions>();
  auto* ring = app.add_subcommand("ring", "show which backends hold which keys");
  ring->require_subcommand(1);
  const auto add = [&](const char* name, const char* what, auto run) {
    auto* command = ring->add_subcommand(name, what);
    if (std::string_view(name) != "diff") {
      command->add_option("-c,--config", options->source.config_file,
                          "read the ring from this file, not from a running proxy");
    }
    command->add_option("-p,--pool", options->source.pool, "only this pool");
    add_admin_option(*command, options->source.admin);
    add_output_option(*command, options->form);
    command->callback([options, run, &result] { result = run(*options, std::cout, std::cerr); });
    return command;
  };
  add("where", "show the hash and the backend of a key", run_ring_where)
      ->add_option("keys", options->keys, "one or more keys")
      ->required();
  add("show", "list the backends on the ring and their shares of the keys", run_ring_show);
  add("diff", "show the share of keys that a new configuration would move", run_ring_diff)
      ->add_option("file", options->other_file, "the configuration to compare with")
      ->required();
}

void add_status_commands(CLI::App& app, int& result) {
  const auto options = std::make_shared<ClusterOptions>();
  const auto add_list = [&](CLI::App& to, const char* name, const char* what, auto run) {
    auto* command = to.add_subcommand(name, what);
    add_admin_option(*command, options->admin);
    add_output_option(*command, options->form);
    command->callback([options, run, &result] { result = run(*options, std::cout, std::cerr); });
    return command;
  };
  add_list(app, "status", "show what is wrong, and the state of a proxy, its cluster and its pools",
           run_status)
      ->footer("Exit codes: 0 all commands are served, 1 a pool refuses commands, 5 no leader.")
      ->add_flag("--strict", options->is_strict, "also exit with 1 if something is only degraded");
  auto* member = app.add_subcommand("member", "list and change the members of the cluster");
  member->require_subcommand(1);
  add_list(*member, "list", "list the members as the leader sees them", run_member_list);
  auto* backend = app.add_subcommand("backend", "list and change the servers behind the pools");
  backend->require_subcommand(1);
  add_list(*backend, "list", "list the backends with their states and reasons", run_backend_list)
      ->add_flag("--wide", options->is_wide, "show every column");
  auto* pool = app.add_subcommand("pool", "list, change and recover pools");
  pool->require_subcommand(1);
  add_list(*pool, "list", "list the pools and their settings", run_pool_list);
  auto* exporting =
      pool->add_subcommand("export", "print the cluster's pools as TOML, as `apply` takes them");
  exporting->add_option("-p,--pool", options->pool, "only this pool");
  add_admin_option(*exporting, options->admin);
  exporting->callback(
      [options, &result] { result = run_pool_export(*options, std::cout, std::cerr); });
}

void add_top_command(CLI::App& app, int& result) {
  const auto options = std::make_shared<TopOptions>();
  auto* top = app.add_subcommand("top", "show rates, errors, latency and hot keys of all proxies");
  top->add_flag("--local", options->is_local, "only the traffic of the proxy that is asked");
  top->add_option("-p,--pool", options->pool, "only this pool");
  auto* count = top->add_option("-n,--count", options->count,
                                "end after so many frames, one each second; 0 for no end\n"
                                "(default: 0 on a terminal, else 1)");
  top->add_flag_callback(
         "--once", [options] { options->count = 1; }, "the same as -n 1")
      ->excludes(count);
  add_admin_option(*top, options->admin);
  add_output_option(*top, options->form);
  top->callback([options, &result] { result = run_top(*options, std::cout, std::cerr); });
}

void add_advise_command(CLI::App& app, int& result) {
  const auto options = std::make_shared<AdviseOptions>();
  auto* advise =
      app.add_subcommand("advise", "say which settings work for the applications' traffic");
  advise->add_option("-p,--pool", options->pool, "only this pool");
  advise
      ->add_option("--monitor", options->monitor,
                   "read the output of redis-cli MONITOR, and ask no proxy;\n"
                   "- is standard input")
      ->type_name("FILE");
  auto* toml = advise->add_flag("--toml", options->prints_only_toml, "print only the settings");
  add_admin_option(*advise, options->admin);
  add_output_option(*advise, options->form)->excludes(toml);
  advise->callback([options, &result] { result = run_advise(*options, std::cout, std::cerr); });
}

void add_unpause_command(CLI::App& pool, int& result) {
  const auto options = std::make_shared<UnpauseOptions>();
  auto* unpause = pool.add_subcommand("unpause", "end a CLIENT PAUSE at one proxy");
  unpause->add_option("-p,--pool", options->pool, "only in this pool");
  unpause->add_option("--admin", options->admin, "the proxy's admin address")
      ->capture_default_str();
  unpause->callback([options, &result] { result = run_unpause(*options, std::cout, std::cerr); });
}

void add_reload_command(CLI::App& app, int& result) {
  const auto options = std::make_shared<ReloadOptions>();
  auto* reload = app.add_subcommand("reload", "make a running proxy read its configuration again");
  reload->add_option("--admin", options->admin, "the proxy's admin address")->capture_default_str();
  reload->add_flag("--dry-run", options->dry_run,
                   "show the changes and try the new addresses, but change nothing");
  add_hidden_keys_flag(*reload, options->allows_hidden_keys);
  reload->add_flag("--force", options->force,
                   "also if it ends an encryption, or needs an earlier `pool reencrypt`");
  reload->callback([options, &result] { result = run_reload(*options, std::cout, std::cerr); });
}

void add_upgrade_command(CLI::App& app, int& result) {
  const auto options = std::make_shared<UpgradeOptions>();
  auto* upgrade = app.add_subcommand(
      "upgrade", "make a running proxy hand its clients to the newly installed program");
  add_time_option(*upgrade, "--timeout", options->timeout,
                  "kill a new program that does not serve after this time (default: 60s)");
  add_admin_option(*upgrade, options->admin);
  add_output_option(*upgrade, options->form);
  upgrade->callback([options, &result] { result = run_upgrade(*options, std::cout, std::cerr); });
}

void add_token_command(CLI::App& app, int& result) {
  const auto admin = std::make_shared<std::string>(kDefaultAdmin);
  auto* token = app.add_subcommand("token", "print the token that a proxy's admin page asks for");
  add_admin_option(*token, *admin);
  token->footer(
      "Run it on the proxy's host, as its user or as root. A start may change the token.");
  token->callback([admin, &result] { result = run_token(*admin, std::cout, std::cerr); });
}

void add_health_command(CLI::App& app, int& result) {
  const auto options = std::make_shared<HealthOptions>();
  auto* health =
      app.add_subcommand("health", "exit with 0 if a proxy is ready, for a container's probe");
  health->add_option("--admin", options->admin, "the proxy's admin address")->capture_default_str();
  health->add_flag("--live", options->live, "only ask whether the proxy answers");
  health->callback([options, &result] { result = run_health(*options, std::cout, std::cerr); });
}

}  // namespace

void add_daily_commands(CLI::App& app, int& result) {
  add_ring_commands(app, result);
  add_status_commands(app, result);
  add_top_command(app, result);
  add_advise_command(app, result);
  add_unpause_command(*app.get_subcommand("pool"), result);
  add_reload_command(app, result);
  add_upgrade_command(app, result);
  add_token_command(app, result);
  add_health_command(app, result);
}

}  // namespace quorate::cli
