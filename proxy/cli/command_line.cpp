#include "proxy/cli/command_line.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <memory>

#include <CLI/CLI.hpp>

#include "proxy/cli/admin_access.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/apply/apply_command.h"
#include "proxy/cli/backup/backup_options.h"
#include "proxy/cli/change/change_command.h"
#include "proxy/cli/change/migration_command.h"
#include "proxy/cli/change/orphans_command.h"
#include "proxy/cli/change/rollout_command.h"
#include "proxy/cli/check/check_command.h"
#include "proxy/cli/debug/debug_zip_command.h"
#include "proxy/cli/drill/drill_options.h"
#include "proxy/cli/import_command.h"
#include "proxy/cli/init/init_options.h"
#include "proxy/cli/kubernetes/kubernetes_commands.h"
#include "proxy/cli/manual/manual_commands.h"
#include "proxy/cli/output_form.h"
#include "proxy/cli/playground/playground_command.h"
#include "proxy/cli/recover_command.h"
#include "proxy/cli/reload_command.h"
#include "proxy/cli/ring_command.h"
#include "proxy/cli/status/cluster_command.h"
#include "proxy/cli/status/health_command.h"
#include "proxy/cli/top/top_command.h"
#include "proxy/cli/unpause_command.h"
#include "proxy/cli/upgrade_command.h"
#include "proxy/cli/voter_key_command.h"
#include "proxy/config/parser/nearest.h"
#include "proxy/config/text_of.h"
#include "proxy/config/units.h"
#include "proxy/control/plan/agreed_settings.h"
#include "proxy/exit_code.h"
#include "proxy/process/run.h"
#include "proxy/process/upgrade/new_program.h"
#include "proxy/version.h"

namespace quorate::cli {

namespace {

constexpr const char* kFooter =
    "Exit codes: 0 ok, 1 failed, 2 usage, 3 configuration, 4 unreachable, 5 no leader,\n"
    "6 a drill's hypothesis did not hold.\n"
    "Environment: QUORATE_ADMIN is the default of --admin; QUORATE_CACERT, QUORATE_CERT and\n"
    "QUORATE_KEY are those of --cacert, --cert and --key.\n"
    "Configuration: conf/quorate.toml lists every key, its unit and its default.";

constexpr const char* kDefaultConfigFile = "/etc/quorate/quorate.toml";

bool is_terminal(int descriptor) { return ::isatty(descriptor) != 0; }

config::Colour error_colour() {
  return is_terminal(STDERR_FILENO) ? config::Colour::kAlways : config::Colour::kNever;
}

OutputForm output_form(const std::string& wanted) {
  if (wanted == "json") return OutputForm::kJson;
  return is_terminal(STDOUT_FILENO) ? OutputForm::kTable : OutputForm::kLines;
}

void add_output_option(CLI::App& command, std::string& form) {
  command
      .add_option("-o,--output", form, "print JSON (default: a table, or plain lines in a pipe)")
      ->check(CLI::IsMember({"json"}));
}

void add_admin_option(CLI::App& command, std::string& admin) {
  command
      .add_option("--admin", admin,
                  "admin address of a proxy (on this host, for changes);\nof a list A,B,C the "
                  "first that answers is used")
      ->capture_default_str();
}

/// Takes the file as an argument or after --config.
void add_config_option(CLI::App& command, std::string& file, const char* what) {
  file = kDefaultConfigFile;
  command.add_option("-c,--config,file", file, what)->capture_default_str();
}

CLI::Option* add_time_function(CLI::App& command, const char* name,
                               const std::function<void(base::Duration)>& take, const char* what) {
  const auto parse = [name, take](const std::string& text) {
    const auto length = config::parse_duration(text);
    if (!length.ok()) throw CLI::ValidationError(name, length.error());
    take(length.value());
  };
  return command.add_option_function<std::string>(name, parse, what)->type_name("TIME");
}

template <class Time>
CLI::Option* add_time_option(CLI::App& command, const char* name, Time& time, const char* what) {
  return add_time_function(
      command, name, [&time](base::Duration length) { time = length; }, what);
}

/// CLI11's envname() would override an --admin, because several commands share one variable.
void set_default_admin(CLI::App& command, const std::string& address) {
  if (CLI::Option* admin = command.get_option_no_throw("--admin")) admin->default_val(address);
  for (CLI::App* below : command.get_subcommands([](CLI::App*) { return true; })) {
    set_default_admin(*below, address);
  }
}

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

/// Adds a command of the form `quorate NOUN VERB`, with the options that all changes share.
CLI::App* add_change(CLI::App& noun, const std::string& verb, const char* what, bool dangerous,
                     ChangeOptions& options, int& result, decltype(&run_change) run = run_change) {
  auto* command = noun.add_subcommand(verb, what);
  add_admin_option(*command, options.admin);
  command->add_flag("--dry-run", options.request.dry_run, "show the plan and change nothing");
  command->add_flag("-y,--yes", options.yes, "do not ask for confirmation");
  command->add_flag_callback(
      "--no-wait", [&options] { options.wait = false; },
      "do not wait until keys or slots have moved, replicas are\n"
      "in sync, or a switchover is done");
  const auto json = std::make_shared<std::string>();
  command->add_option("-o,--output", *json, "print one line of JSON for each step")
      ->check(CLI::IsMember({"json"}));
  std::string words = verb;
  for (const CLI::App* above = &noun; above->get_parent() != nullptr; above = above->get_parent()) {
    words.insert(0, above->get_name() + " ");
  }
  command->callback([&options, &result, command, words, dangerous, json, run] {
    options.moves_keys = command->get_option_no_throw("--delete-orphans") != nullptr;
    options.form = output_form(*json);
    options.request.action = words;
    options.dangerous = dangerous;
    options.interactive = is_terminal(STDIN_FILENO);
    options.terminal = is_terminal(STDERR_FILENO);
    // JSON would replace bytes that are not UTF-8, and so name another prefix or server.
    if (control::parse_operator_request(common::write_json(options.request)) != options.request)
      throw CLI::ValidationError(words, "an argument is not UTF-8");
    result = run(options, std::cin, std::cout, std::cerr);
  });
  return command;
}

/// Adds an option whose value goes into OperatorRequest::texts.
CLI::Option* add_text_setting(CLI::App& command, const char* option, const char* key,
                              const char* what, ChangeOptions& change) {
  return command.add_option_function<std::string>(
      option, [&change, key](const std::string& text) { change.request.texts[key] = text; }, what);
}

/// Returns UINT32_MAX for a longer time, which the proxy then refuses.
uint32_t whole_milliseconds(base::Duration time) {
  return static_cast<uint32_t>(std::min<int64_t>(time / std::chrono::milliseconds(1), UINT32_MAX));
}

/// Adds an option whose value goes into OperatorRequest::numbers.
CLI::Option* add_number_setting(CLI::App& command, const char* option, const char* key,
                                const char* what, ChangeOptions& change) {
  return command.add_option_function<uint32_t>(
      option, [&change, key](uint32_t number) { change.request.numbers[key] = number; }, what);
}

CLI::Option* add_max_pause(CLI::App& command, const char* what, ChangeOptions& change) {
  return add_time_function(
      command, "--max-pause",
      [&change](base::Duration time) {
        change.request.numbers["max_pause_ms"] = whole_milliseconds(time);
      },
      what);
}

void add_migration_flags(CLI::App& command, ChangeOptions& change) {
  command.add_flag("--no-migrate", change.request.no_migrate,
                   "change the ring at once: keys that get another server\n"
                   "are not found. Needed to remove a dead server");
  add_max_pause(command, "how long commands may wait at the end of the migration\n(default: 500ms)",
                change)
      ->excludes("--no-migrate");
  command
      .add_flag("--keep-orphans", change.request.keeps_orphans,
                "serve the keys that a server would receive and has already,\n"
                "except where the pool has a key of that name")
      ->excludes("--no-migrate");
}

void add_backend_commands(CLI::App& backend, ChangeOptions& change, int& result) {
  auto* add = add_change(backend, "add", "add a backend; the plan says whether keys migrate to it",
                         true, change, result);
  add->add_option("address", change.request.address, "host:port or unix:/path")->required();
  add->add_option("replicas", change.request.shard_replicas, "further servers of the same shard");
  add->add_option("--shard", change.request.shard,
                  "add a replica to this shard, or to the shard of this\n"
                  "backend; without it, the server begins a new shard");
  add->add_option("-p,--pool", change.request.pool, "the pool; needed if there are several");
  add->add_option("--name", change.request.name, "name on the ring (default: the address)");
  add_number_setting(*add, "--weight", "weight", "relative to the other backends, 1 to 1000",
                     change)
      ->default_str("1");
  add->add_option("--zone", change.request.zone, "failure zone, such as a rack or a data centre");
  add->add_flag("--spare", change.request.spare,
                "use the backend only in place of an ejected backend");
  add->add_flag("--force", change.request.force, "accept a server that was removed as faulty");
  add_time_option(*add, "--over", change.over,
                  "give the backend its keys in ten steps within this time,\n"
                  "such as 10m, so that a cache warms up (pools without replicas)")
      ->excludes("--spare", "--shard", "replicas");
  const auto named = [&](const char* verb, const char* what, bool dangerous, bool forcible) {
    auto* command = add_change(backend, verb, what, dangerous, change, result);
    command->add_option("name", change.request.name, "the backend's name or address")->required();
    command->add_option("-p,--pool", change.request.pool,
                        "the pool; needed if the name is ambiguous");
    if (forcible)
      command->add_flag("--force", change.request.force,
                        "proceed even if fewer than min_up backends would be left,\n"
                        "or the only copy of a shard would be given up");
    return command;
  };
  named("remove", "remove a backend; the plan says whether its keys migrate", true, true)
      ->add_flag("--whole-shard", change.request.whole_shard,
                 "remove all servers of the backend's shard");
  named("drain",
        "take a backend out of service, until `backend ready`;\na primary first switches over to "
        "a replica",
        true, true);
  named("eject", "take a backend out as if it had failed, until `backend ready`", true, true);
  named("ready", "put a drained, ejected or faulty backend back into service", false, false);
  auto* replace = named("replace", "replace a backend with another server", true, true);
  replace->add_option("address", change.request.address, "the new server: host:port or unix:/path")
      ->required();
  replace->add_option("--name", change.request.new_name,
                      "new name on the ring (default: the old name;\n"
                      "in a quorum pool, the new address)");
  auto* weight = named("weight", "change a backend's share of the keys", true, false);
  add_number_setting(*weight, "weight", "weight", "relative to the other backends, 1 to 1000",
                     change)
      ->required();
  auto* set = named("set", "change a backend's zone or its other settings", true, false);
  add_text_setting(*set, "--zone", "zone", "failure zone, such as a rack or a data centre", change);
  add_text_setting(*set, "--spare", "spare", "use the backend only in place of an ejected backend",
                   change)
      ->check(CLI::IsMember({"true", "false"}));
  add_text_setting(*set, "--replicate-from", "replicate_from",
                   "host:port at which the other servers of the shard reach it", change);
  for (const char* verb : {"add", "replace"}) {
    backend.get_subcommand(verb)->add_option(
        "--replicate-from", change.request.replicate_from,
        "host:port at which the other servers of the shard reach\n"
        "the new one, if not at its address");
    backend.get_subcommand(verb)->add_flag("--skip-check", change.request.skips_check,
                                           "do not inspect the new server first");
  }
  for (const char* verb : {"add", "remove", "replace", "weight"})
    add_migration_flags(*backend.get_subcommand(verb), change);
}

void add_orphans_command(CLI::App& backend, ChangeOptions& change, std::string& form, int& result) {
  for (const char* verb : {"add", "remove", "drain", "ready", "replace", "weight"}) {
    backend.get_subcommand(verb)->add_flag(
        "--delete-orphans", change.request.deletes_orphans,
        "before and after the change, delete keys from servers that do not\n"
        "own them; this empties a new server (not a replica; not in quorum pools)");
  }
  auto* orphans = backend.add_subcommand(
      "orphans", "count orphaned keys: those on servers that do not own them");
  orphans->add_option("-p,--pool", change.request.pool, "the pool; needed if there are several");
  auto* deletes = orphans->add_flag("--delete,--delete-orphans", change.request.deletes_orphans,
                                    "delete these keys, so that their old values cannot come back");
  auto* ignores =
      orphans->add_flag("--ignore")
          ->description("keep these keys, and end their incident until the ring\nchanges again")
          ->excludes(deletes);
  add_admin_option(*orphans, change.admin);
  add_output_option(*orphans, form);
  orphans->callback([&, ignores] {
    change.form = output_form(form);
    change.request.action = "backend orphans ignore";
    result = *ignores ? run_change(change, std::cin, std::cout, std::cerr)
                      : run_orphans(change, std::cout, std::cerr);
  });
}

void add_rule_commands(CLI::App& pool, ChangeOptions& change, int& result) {
  auto* rule = pool.add_subcommand("rule", "change the prefix rules of a pool");
  rule->require_subcommand(1);
  auto* add = add_change(*rule, "add", "give keys another consistency, or put them in another pool",
                         true, change, result);
  auto* remove = add_change(*rule, "remove", "remove the rule for a prefix", true, change, result);
  for (CLI::App* command : {add, remove}) {
    command->add_option("prefix", change.request.prefix, "the start of the keys")->required();
    command->add_option("-p,--pool", change.request.pool, "the pool; needed if there are several");
  }
  add->add_option("--consistency", change.request.consistency, "the consistency mode of these keys")
      ->check(CLI::IsMember({"async", "all"}));
  add->add_option("--to-pool", change.request.to_pool, "the pool that has these keys from now on");
  add->add_flag("--force", change.request.force, "accept a pool that the cluster does not have");
}

void add_migration_command(CLI::App& pool, ChangeOptions& change, int& result) {
  auto* command = add_change(pool, "migration", "show or cancel the migration of a pool's keys",
                             false, change, result, run_migration);
  command->add_option("-p,--pool", change.request.pool,
                      "the pool (default: those that migrate, or all)");
  auto* cancel = command->add_flag("--cancel", change.cancels,
                                   "before the cutover: keep the old ring, and delete the copies");
  command
      ->add_flag(
          "--force", change.request.force,
          "end the migration in any state, with the ring that clients\nuse now, and delete nothing")
      ->needs(cancel);
  add_max_pause(*command,
                "change how long the cutover may hold commands;\nat most half of busy_timeout",
                change)
      ->excludes(cancel);
}

void add_agreed_setting(CLI::App& command, const control::AgreedSetting& setting,
                        control::OperatorRequest& request) {
  using Type = control::AgreedSetting::Type;
  const auto take = [&request, &setting](const control::AgreedSetting::Value& value) {
    request.set(setting, value);
  };
  if (setting.members.type == Type::kNumber) {
    command.add_option_function<uint32_t>(setting.flag(), take, setting.help);
  } else if (setting.members.type == Type::kMilliseconds) {
    const auto take_time = [take](const std::string& text) {
      const auto duration = config::parse_duration(text);
      if (!duration.ok()) throw CLI::ValidationError(text, duration.error());
      take(whole_milliseconds(duration.value()));
    };
    command.add_option_function<std::string>(setting.flag(), take_time, setting.help)
        ->type_name("TIME");
  } else if (setting.members.type == Type::kBool) {
    command.add_option_function<bool>(
        setting.flag(), [take](bool value) { take(config::text_of(value)); }, setting.help);
  } else {
    auto* option = command.add_option_function<std::string>(setting.flag(), take, setting.help);
    if (setting.members.type == Type::kWord) option->check(CLI::IsMember(setting.members.words));
  }
}

void add_pool_commands(CLI::App& pool, ChangeOptions& change, int& result) {
  add_migration_command(pool, change, result);
  add_rule_commands(pool, change, result);
  add_rollout_options(
      *add_change(pool, "rollout",
                  "change compression, encryption, leases or the near cache by one step", true,
                  change, result),
      change);
  auto* replicas = add_change(pool, "replicas", "change the number of replicas of a quorum pool",
                              true, change, result);
  add_number_setting(*replicas, "replicas", "replicas", "3 or 5", change)->required();
  replicas->add_option("-p,--pool", change.request.pool, "the pool; needed if there are several");
  auto* recover =
      add_change(pool, "recover", "recover slots that lost their quorum from the remaining copies",
                 true, change, result);
  recover->add_option("-p,--pool", change.request.pool, "the pool; needed if there are several");
  recover->add_option("--without", change.request.without,
                      "backends that are lost permanently, with their data; a transaction that "
                      "loses a write may stay half done");
  add_change(pool, "adopt",
             "use the data of servers that have swapped addresses,\nor whose cluster is lost", true,
             change, result)
      ->add_option("-p,--pool", change.request.pool, "the pool; needed if there are several");
  auto* release =
      add_change(pool, "release",
                 "give the servers back as plain primaries with replicas,\nand stop managing them",
                 true, change, result);
  release->add_option("-p,--pool", change.request.pool, "the pool; needed if there are several");
  release->add_flag("--no-rewrite", change.request.skips_rewrite,
                    "send no CONFIG REWRITE; the servers' files then need `replicaof`");
  release->add_flag("--force", change.request.force,
                    "go on although a server is down, fails, or is not in sync");
  add_change(pool, "remove", "make the cluster forget a pool that no configuration file has", true,
             change, result)
      ->add_option("-p,--pool", change.request.pool, "the pool")
      ->required();
  auto* set = add_change(pool, "set", "change a pool's consistency, health checks or ring", true,
                         change, result);
  set->add_option("-p,--pool", change.request.pool, "the pool; needed if there are several");
  set->add_option("--consistency", change.request.consistency,
                  "the consistency mode; the data stays")
      ->check(CLI::IsMember({"none", "async", "all"}));
  for (const control::AgreedSetting& setting : control::agreed_settings_by_position())
    add_agreed_setting(*set, setting, change.request);
  add_migration_flags(*set, change);
}

void add_member_commands(CLI::App& member, ChangeOptions& change, int& result) {
  auto* add =
      add_change(member, "add", "register a new member before it joins", false, change, result);
  add->add_option("name", change.request.name, "the new member's name")->required();
  add->add_option("address", change.request.address, "the member's peer address, host:port")
      ->required();
  const auto named = [&](const char* verb, const char* what, bool dangerous) {
    add_change(member, verb, what, dangerous, change, result)
        ->add_option("name", change.request.name, "the member's name or ID")
        ->required();
  };
  named("promote", "turn a learner that has caught up into a voter", false);
  named("remove", "remove a member permanently, even if it is down", true);
  named("transfer-leader", "make another voter the leader", false);
  add_change(member, "raise-version", "raise the cluster version without waiting for the observers",
             true, change, result);
}

void add_cluster_commands(CLI::App& app, ClusterOptions& options, ChangeOptions& change,
                          std::string& form, int& result) {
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
  add_member_commands(*member, change, result);
  auto* backend = app.add_subcommand("backend", "list and change the servers behind the pools");
  backend->require_subcommand(1);
  add_list(*backend, "list", "list the backends with their states and reasons", run_backend_list)
      ->add_flag("--wide", options.is_wide, "show every column");
  add_backend_commands(*backend, change, result);
  add_orphans_command(*backend, change, form, result);
  auto* pool = app.add_subcommand("pool", "list, change and recover pools");
  pool->require_subcommand(1);
  add_list(*pool, "list", "list the pools and their settings", run_pool_list);
  auto* exporting =
      pool->add_subcommand("export", "print the cluster's pools as TOML, as `apply` takes them");
  exporting->add_option("-p,--pool", options.pool, "only this pool");
  add_admin_option(*exporting, options.admin);
  exporting->callback([&] { result = run_pool_export(options, std::cout, std::cerr); });
  add_pool_commands(*pool, change, result);

  auto* script = app.add_subcommand("script", "manage the scripts that have kept a server busy");
  script->require_subcommand(1);
  auto* allow = add_change(*script, "allow", "let clients call a refused script again", false,
                           change, result);
  allow->add_option("name", change.request.name, "the script's SHA-1, or the function's name")
      ->required();
  allow->add_option("-p,--pool", change.request.pool, "only in this pool");
}

void add_hidden_keys_flag(CLI::App& command, bool& is_set) {
  command.add_flag("--allow-hidden-keys", is_set,
                   "go on even if clients would not find keys that the servers have");
}

void add_apply_commands(CLI::App& app, ApplyOptions& options, std::string& form, int& result) {
  ChangeOptions& change = options.change;
  const auto add = [&](const char* name, const char* what, auto run) {
    auto* command = app.add_subcommand(name, what);
    command->add_option("file", options.file,
                        "a configuration, or its pools (default: the proxy's own file)");
    command->add_option("-p,--pool", change.request.pool, "only this pool, and no reload");
    add_admin_option(*command, change.admin);
    add_output_option(*command, form);
    add_hidden_keys_flag(*command, options.allows_hidden_keys);
    command->callback([&, command, run] {
      options.takes_admin_from_file = command->count("--admin") + command->count("--config") == 0 &&
                                      std::getenv("QUORATE_ADMIN") == nullptr;
      change.form = output_form(form);
      change.interactive = is_terminal(STDIN_FILENO);
      change.terminal = is_terminal(STDERR_FILENO);
      result = run();
    });
    return command;
  };
  add("diff", "show how the running pools differ from a file", [&options] {
    return run_diff(options, std::cout, std::cerr);
  })->footer("Exit codes: 0 no differences, 1 differences; any other is an error.");
  auto* apply = add("apply", "change the running pools until they are as a file says",
                    [&options] { return run_apply(options, std::cin, std::cout, std::cerr); });
  apply->add_flag("--dry-run", change.request.dry_run, "show the plan and change nothing");
  apply->add_flag("-y,--yes", change.yes, "do not ask for confirmation");
  apply->add_option("--plan", options.plan, "refuse unless the plan has this id of a dry run");
  apply->add_flag("--prune", options.prunes, "remove the pools that the file lacks");
  apply->add_flag("--allow-plaintext", options.allows_plaintext,
                  "go on even if values that are encrypted become plaintext");
  apply->add_option("--user", options.login.user, "`pool reencrypt` logs in as this user");
  apply
      ->add_option("--password-file", options.login.password_file,
                   "a file with the password for `pool reencrypt`\n"
                   "(default: $QUORATE_PASSWORD, or the pool's password)")
      ->type_name("FILE");
  add_migration_flags(*apply, change);
  apply->add_flag("--skip-check", change.request.skips_check, "do not inspect new servers first");
  apply->add_flag("--delete-orphans", change.request.deletes_orphans,
                  "delete keys from servers that do not own them");
}

void add_recover_command(CLI::App& member, RecoverOptions& options, int& result) {
  auto* recover = member.add_subcommand("recover",
                                        "rebuild the cluster from one stopped member\n"
                                        "(after the loss of a majority, or a corrupt Raft term)");
  add_config_option(*recover, options.config_file, "the stopped member's configuration");
  recover->add_flag("--force", options.force, "recover now; without this flag, only show the plan");
  recover->callback([&] { result = run_recover(options, std::cout, std::cerr); });
}

void add_unpause_command(CLI::App& pool, UnpauseOptions& options, int& result) {
  auto* unpause = pool.add_subcommand("unpause", "end a CLIENT PAUSE at one proxy");
  unpause->add_option("-p,--pool", options.pool, "only in this pool");
  unpause->add_option("--admin", options.admin, "the proxy's admin address")->capture_default_str();
  unpause->callback([&] { result = run_unpause(options, std::cout, std::cerr); });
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

void add_debug_command(CLI::App& app, DebugZipOptions& options, int& result) {
  auto* debug = app.add_subcommand("debug", "collect facts for a bug report");
  debug->require_subcommand(1);
  auto* zip = debug->add_subcommand(
      "zip", "write a proxy's state into a zip file, without secrets and keys");
  zip->add_option("file", options.file, "the new file (default: quorate-debug-TIME.zip)");
  add_admin_option(*zip, options.admin);
  options.config_file = kDefaultConfigFile;
  zip->add_option("-c,--config", options.config_file,
                  "the configuration, in case the proxy is down")
      ->capture_default_str();
  add_time_option(*zip, "--timeout", options.timeout,
                  "how long to wait for the proxy (default: 10s)");
  zip->footer("Exit codes: 0 the file has every part, 1 a part is missing.");
  zip->callback([&] {
    options.admin = answering_admin(options.admin);
    result = run_debug_zip(options, std::cout, std::cerr);
  });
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

void add_voter_key_command(CLI::App& member, std::string& file, int& result) {
  auto* key = member.add_subcommand("voter-key",
                                    "print the public key with which observers verify the voters");
  add_config_option(*key, file, "a voter's configuration");
  key->callback([&] { result = run_voter_key(file, std::cout, std::cerr); });
}

void add_playground_command(CLI::App& app, PlaygroundOptions& options, int& result) {
  auto* playground = app.add_subcommand(
      "playground", "try quorate: kill local servers and proxies under a checked load");
  add_time_option(*playground, "--for", options.length, "end after this time, such as 30s");
  playground->add_flag("--tour", options.tour, "press each key in turn, and then end");
  playground->add_flag("--leases", options.leases,
                       "count stale reads and database queries without and with leases (key l)");
  playground->add_option("--ready-file", options.ready_file,
                         "write the pids and addresses here as JSON once everything is ready");
  playground->add_flag("--json", options.json, "print only the addresses, as JSON");
  playground->callback([&] { result = run_playground(options, std::cout, std::cerr); });
}

void add_check_command(CLI::App& app, CheckOptions& options, int& result) {
  auto* check = app.add_subcommand("check", "validate a configuration and list every error");
  add_config_option(*check, options.file, "the configuration file (TOML)");
  check->add_flag("--print", options.print, "print the configuration with every default filled in");
  check->add_flag("--online", options.online, "also connect to every backend and check it");
  check->callback([&] {
    options.table = is_terminal(STDOUT_FILENO);
    options.colour = error_colour();
    result = run_check(options, std::cout, std::cerr);
  });
}

void add_import_command(CLI::App& app, std::string& file, int& result) {
  auto* import = app.add_subcommand("import", "take over another program's configuration or data");
  import->require_subcommand(1);
  auto* twemproxy = import->add_subcommand(
      "twemproxy", "print a nutcracker.yml as TOML; every key stays on its server");
  twemproxy->add_option("file", file, "nutcracker.yml")->required();
  twemproxy->callback(
      [&] { result = run_import_twemproxy(file, error_colour(), std::cout, std::cerr); });
}

/// Returns the message for a mistyped command ("quorate statsu"), with the nearest known command.
/// Returns an empty string for any other mistake.
std::string unknown_command(const CLI::App& app) {
  const CLI::App* deepest = &app;
  while (!deepest->get_subcommands().empty()) deepest = deepest->get_subcommands().front();
  const std::vector<std::string> unknown = deepest->remaining();
  if (unknown.empty() || deepest->get_require_subcommand_min() == 0) return {};
  std::vector<std::string_view> known;
  for (const CLI::App* command : deepest->get_subcommands([](const CLI::App*) { return true; })) {
    known.push_back(command->get_name());
  }
  const std::string_view nearest = config::nearest(unknown.front(), known);
  std::string text = "there is no command \"" + unknown.front() + "\"";
  if (!nearest.empty()) text.append("; did you mean \"").append(nearest).append("\"?");
  return text;
}

}  // namespace

int run_command_line(int argc, char** argv, std::string_view commit) {
  std::string version_line = std::string("quorate ") + kVersion;
  if (!commit.empty()) version_line.append(" (commit ").append(commit).append(")");
  CLI::App app{"quorate: a drop-in Redis and memcached endpoint in front of the servers you have."};
  app.name("quorate");
  app.footer(kFooter);
  add_examples_to_help(app);
  app.set_version_flag("--version", version_line);
  app.require_subcommand(1);
  int result = kExitOk;

  add_init_command(app, result);

  process::RunOptions run_options;
  auto* run = app.add_subcommand("run", "start a proxy");
  add_config_option(*run, run_options.config_file, "the configuration file (TOML)");
  run->add_option("--ready-file", run_options.ready_file,
                  "write the pid and addresses here as JSON once clients are accepted");
  run->add_flag("--watch", run_options.watches_config,
                "reload when the file changes, as a mounted ConfigMap does");
  add_hidden_keys_flag(*run, run_options.allows_hidden_keys);
  run->add_option(std::string(process::upgrade::kTakeOverOption), run_options.take_over)->group("");
  run->callback([&]() noexcept {
    run_options.command = process::upgrade::own_command({argv, argv + argc});
    result = process::run(run_options);
  });

  PlaygroundOptions playground_options;
  playground_options.program = argv[0];
  add_playground_command(app, playground_options, result);

  CheckOptions check_options;
  add_check_command(app, check_options, result);

  std::string form;
  RingOptions ring_options;
  add_ring_commands(app, ring_options, form, result);
  ClusterOptions cluster_options;
  ChangeOptions change_options;
  add_cluster_commands(app, cluster_options, change_options, form, result);
  TopOptions top_options;
  add_top_command(app, top_options, form, result);
  DebugZipOptions debug_options;
  add_debug_command(app, debug_options, result);
  RecoverOptions recover_options;
  add_recover_command(*app.get_subcommand("member"), recover_options, result);
  UnpauseOptions unpause_options;
  add_unpause_command(*app.get_subcommand("pool"), unpause_options, result);
  std::string voter_file;
  add_voter_key_command(*app.get_subcommand("member"), voter_file, result);

  add_drill_commands(app, result);

  ReloadOptions reload_options;
  auto* reload = app.add_subcommand("reload", "make a running proxy read its configuration again");
  reload->add_option("--admin", reload_options.admin, "the proxy's admin address")
      ->capture_default_str();
  reload->add_flag("--dry-run", reload_options.dry_run,
                   "show the changes and try the new addresses, but change nothing");
  add_hidden_keys_flag(*reload, reload_options.allows_hidden_keys);
  reload->add_flag("--force", reload_options.force,
                   "also if it ends an encryption, or needs an earlier `pool reencrypt`");
  reload->callback([&] { result = run_reload(reload_options, std::cout, std::cerr); });

  ApplyOptions apply_options;
  add_apply_commands(app, apply_options, form, result);

  UpgradeOptions upgrade_options;
  add_upgrade_command(app, upgrade_options, form, result);

  std::string twemproxy_file;
  add_import_command(app, twemproxy_file, result);
  add_backup_commands(app, result);

  add_health_command(app, result);
  add_kubernetes_commands(app, result);
  add_manual_commands(app, result);
  auto* version = app.add_subcommand("version", "print the version and the commit");
  version->callback([&] { std::cout << version_line << "\n"; });

  add_admin_access(app);
  if (const char* admin = std::getenv("QUORATE_ADMIN"); admin != nullptr && *admin != 0) {
    set_default_admin(app, admin);
  }
  if (answer_completion(app, argc, argv)) return kExitOk;
  try {
    app.parse(argc, argv);
  } catch (const CLI::RequiredError& error) {
    const std::string text = unknown_command(app);
    if (text.empty()) return app.exit(error, std::cout, std::cerr), kExitUsage;
    std::cerr << "quorate: " << text << "\nRun with --help for more information.\n";
    return kExitUsage;
  } catch (const CLI::RuntimeError& error) {
    return error.get_exit_code();
  } catch (const CLI::ParseError& error) {
    const int code = app.exit(error, std::cout, std::cerr);
    return code == 0 ? kExitOk : kExitUsage;
  } catch (const nlohmann::json::exception& error) {
    std::cerr << "quorate: the admin port's reply has an unknown form: " << reason_of(error)
              << "\n";
    return kExitFailed;
  }
  return result;
}

}  // namespace quorate::cli
