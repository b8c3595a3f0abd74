#include "proxy/cli/options/daily_options.h"

#include <unistd.h>

#include <cstdlib>
#include <iostream>
#include <string_view>

#include "proxy/cli/options/shared_options.h"

namespace quorate::cli {

void add_ring_commands(CLI::App& app, RingOptions& options, std::string& form, int& result) {
  auto* ring = app.add_subcommand("ring", "show which backends hold which keys");
  ring->require_subcommand(1);
  const auto add = [&](const char* name, const char* what, auto run) {
    auto* command = ring->add_subcommand(name, what);
    if (std::string_view(name) != "diff") {
      command->add_option("-c,--config", options.source.config_file,
                          "read the ring from this file, not from a running proxy");
    }
    command->add_option("-p,--pool", options.source.pool, "only this pool");
    add_admin_option(*command, options.source.admin);
    add_output_option(*command, form);
    command->callback([&, run] {
      options.form = output_form(form);
      result = run(options, std::cout, std::cerr);
    });
    return command;
  };
  add("where", "show the hash and the backend of a key", run_ring_where)
      ->add_option("key", options.keys, "one or more keys")
      ->required();
  add("show", "list the backends on the ring and their shares of the keys", run_ring_show);
  add("diff", "show the share of keys that a new configuration would move", run_ring_diff)
      ->add_option("file", options.other_file, "the configuration to compare with")
      ->required();
}

void add_status_commands(CLI::App& app, ClusterOptions& options, std::string& form, int& result) {
  const auto add_list = [&](CLI::App& to, const char* name, const char* what, auto run) {
    auto* command = to.add_subcommand(name, what);
    add_admin_option(*command, options.admin);
    add_output_option(*command, form);
    command->callback([&, run] {
      options.form = output_form(form);
      options.has_colour = is_terminal(STDOUT_FILENO) && std::getenv("NO_COLOR") == nullptr;
      result = run(options, std::cout, std::cerr);
    });
    return command;
  };
  add_list(app, "status", "show what is wrong, and the state of a proxy, its cluster and its pools",
           run_status)
      ->footer("Exit codes: 0 all commands are served, 1 a pool refuses commands, 5 no leader.")
      ->add_flag("--strict", options.is_strict, "also exit with 1 if something is only degraded");
  auto* member = app.add_subcommand("member", "list and change the members of the cluster");
  member->require_subcommand(1);
  add_list(*member, "list", "list the members as the leader sees them", run_member_list);
  auto* backend = app.add_subcommand("backend", "list and change the servers behind the pools");
  backend->require_subcommand(1);
  add_list(*backend, "list", "list the backends with their states and reasons", run_backend_list)
      ->add_flag("--wide", options.is_wide, "show every column");
  auto* pool = app.add_subcommand("pool", "list, change and recover pools");
  pool->require_subcommand(1);
  add_list(*pool, "list", "list the pools and their settings", run_pool_list);
  auto* exporting =
      pool->add_subcommand("export", "print the cluster's pools as TOML, as `apply` takes them");
  exporting->add_option("-p,--pool", options.pool, "only this pool");
  add_admin_option(*exporting, options.admin);
  exporting->callback([&] { result = run_pool_export(options, std::cout, std::cerr); });
}

void add_top_command(CLI::App& app, TopOptions& options, std::string& form, int& result) {
  auto* top = app.add_subcommand("top", "show rates, errors, latency and hot keys of all proxies");
  top->add_flag("--local", options.is_local, "only the traffic of the proxy that is asked");
  top->add_option("-p,--pool", options.pool, "only this pool");
  auto* count = top->add_option("-n,--count", options.count,
                                "end after so many frames, one each second; 0 for no end\n"
                                "(default: 0 on a terminal, else 1)");
  top->add_flag_callback(
         "--once", [&options] { options.count = 1; }, "the same as -n 1")
      ->excludes(count);
  add_admin_option(*top, options.admin);
  add_output_option(*top, form);
  top->callback([&] {
    options.form = output_form(form);
    result = run_top(options, std::cout, std::cerr);
  });
}

void add_unpause_command(CLI::App& pool, UnpauseOptions& options, int& result) {
  auto* unpause = pool.add_subcommand("unpause", "end a CLIENT PAUSE at one proxy");
  unpause->add_option("-p,--pool", options.pool, "only in this pool");
  unpause->add_option("--admin", options.admin, "the proxy's admin address")->capture_default_str();
  unpause->callback([&] { result = run_unpause(options, std::cout, std::cerr); });
}

void add_reload_command(CLI::App& app, ReloadOptions& options, int& result) {
  auto* reload = app.add_subcommand("reload", "make a running proxy read its configuration again");
  reload->add_option("--admin", options.admin, "the proxy's admin address")->capture_default_str();
  reload->add_flag("--dry-run", options.dry_run,
                   "show the changes and try the new addresses, but change nothing");
  add_hidden_keys_flag(*reload, options.allows_hidden_keys);
  reload->add_flag("--force", options.force,
                   "also if it ends an encryption, or needs an earlier `pool reencrypt`");
  reload->callback([&] { result = run_reload(options, std::cout, std::cerr); });
}

void add_upgrade_command(CLI::App& app, UpgradeOptions& options, std::string& form, int& result) {
  auto* upgrade = app.add_subcommand(
      "upgrade", "make a running proxy hand its clients to the newly installed program");
  add_time_option(*upgrade, "--timeout", options.timeout,
                  "kill a new program that does not serve after this time (default: 60s)");
  add_admin_option(*upgrade, options.admin);
  add_output_option(*upgrade, form);
  upgrade->callback([&] {
    options.form = output_form(form);
    result = run_upgrade(options, std::cout, std::cerr);
  });
}

}  // namespace quorate::cli
