#include "proxy/cli/options/change_options.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>

#include "proxy/cli/change/migration_command.h"
#include "proxy/cli/change/orphans_command.h"
#include "proxy/cli/options/shared_options.h"
#include "proxy/config/text_of.h"
#include "proxy/config/units.h"
#include "proxy/control/plan/agreed_settings.h"

namespace quorate::cli {

namespace {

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
  add_output_option(*command, options.form)->description("print one line of JSON for each step");
  std::string words = verb;
  for (const CLI::App* above = &noun; above->get_parent() != nullptr; above = above->get_parent()) {
    words.insert(0, above->get_name() + " ");
  }
  command->callback([&options, &result, command, words, dangerous, run] {
    options.moves_keys = command->get_option_no_throw("--delete-orphans") != nullptr;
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

void add_pool_option(CLI::App& command, ChangeOptions& change) {
  command.add_option("-p,--pool", change.request.pool, "the pool; needed if there are several");
}

void add_skip_check(CLI::App& command, ChangeOptions& change) {
  command.add_flag("--skip-check", change.request.skips_check,
                   "do not check the servers and their data first");
}

/// Returns UINT32_MAX for a longer time, which the proxy then refuses.
uint32_t whole_milliseconds(base::Duration time) {
  return static_cast<uint32_t>(std::min<int64_t>(time / std::chrono::milliseconds(1), UINT32_MAX));
}

/// Adds an option whose value goes into OperatorRequest::texts.
CLI::Option* add_text_setting(CLI::App& command, const char* option, const char* key,
                              const char* what, ChangeOptions& change) {
  return command.add_option_function<std::string>(
      option, [&change, key](const std::string& text) { change.request.texts[key] = text; }, what);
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

CLI::Option* add_no_save(CLI::App& command, ChangeOptions& change) {
  return command.add_flag("--no-save", change.request.skips_saves,
                          "do not wait until the servers have saved; a power failure\n"
                          "can then lose the keys that were migrated or rewritten");
}

void add_allow_refusals(CLI::App& command, ChangeOptions& change) {
  command.add_flag("--allow-refusals", change.request.allow_refusals,
                   "go on even if commands that applications send would be refused");
}

void add_migration_flags(CLI::App& command, ChangeOptions& change) {
  add_skip_check(command, change);
  add_allow_refusals(command, change);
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
  add_no_save(command, change)->excludes("--no-migrate");
  constexpr const char* kWeakTarget =
      "migrate keys to a server that persists less than their source";
  if (CLI::Option* force = command.get_option_no_throw("--force")) {
    force->description(force->get_description() + ";\n" + kWeakTarget);
  } else {
    command.add_flag("--force", change.request.force, kWeakTarget);
  }
}

void add_backend_commands(CLI::App& backend, ChangeOptions& change, int& result) {
  auto* add = add_change(backend, "add", "add a backend; the plan says whether keys migrate to it",
                         true, change, result);
  add->add_option("address", change.request.address, "host:port or unix:/path")->required();
  add->add_option("replicas", change.request.shard_replicas, "further servers of the same shard");
  add->add_option("--shard", change.request.shard,
                  "add a replica to this shard, or to the shard of this\n"
                  "backend; without it, the server begins a new shard");
  add_pool_option(*add, change);
  add->add_option("--name", change.request.name, "name on the ring (default: the address)");
  add_number_setting(*add, "--weight", "weight", "relative to the other backends, 1 to 1000",
                     change)
      ->default_str("1");
  add->add_option("--zone", change.request.zone, "failure zone, such as a rack or a data centre");
  add->add_flag("--spare", change.request.spare,
                "use the backend only in place of an ejected backend");
  add->add_flag("--force", change.request.force, "accept a server that was removed as faulty");
  add_time_option(*add, "--over", change.over,
                  "migrate no key, but change the ring in ten steps within this time,\n"
                  "such as 10m, to spread a cache's misses (pools without replicas)")
      ->excludes("--spare", "--shard", "replicas");
  const auto named = [&](const char* verb, const char* what, bool dangerous, bool forcible) {
    auto* command = add_change(backend, verb, what, dangerous, change, result);
    command->add_option("backend", change.request.name, "the backend's name or address")
        ->required();
    command->add_option("-p,--pool", change.request.pool,
                        "the pool; needed if the name is ambiguous");
    if (forcible)
      command->add_flag("--force", change.request.force,
                        "proceed even if fewer than min_up backends would be left,\n"
                        "or the only copy of a shard, in memory or on disk, would be given up");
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
  }
  add_allow_refusals(*set, change);
  add_skip_check(*set, change);
  for (const char* verb : {"add", "remove", "replace", "weight"})
    add_migration_flags(*backend.get_subcommand(verb), change);
  for (const char* verb : {"drain", "ready"}) {
    backend.get_subcommand(verb)->add_flag(
        "--no-migrate", change.request.no_migrate,
        "in a Redis pool without replicas: accept that keys get\n"
        "another server without their data");
  }
}

void add_orphans_command(CLI::App& backend, ChangeOptions& change, int& result) {
  for (const char* verb : {"add", "remove", "drain", "ready", "replace", "weight"}) {
    backend.get_subcommand(verb)->add_flag(
        "--delete-orphans", change.request.deletes_orphans,
        "before and after the change, delete keys from servers that do not\n"
        "own them; this empties a new server (not a replica; not in quorum pools)");
  }
  auto* orphans = backend.add_subcommand(
      "orphans", "count orphaned keys: those on servers that do not own them");
  add_pool_option(*orphans, change);
  auto* deletes = orphans->add_flag("--delete,--delete-orphans", change.request.deletes_orphans,
                                    "delete these keys, so that their old values cannot come back");
  auto* ignores =
      orphans->add_flag("--ignore")
          ->description("keep these keys, and end their incident until the ring\nchanges again")
          ->excludes(deletes);
  add_admin_option(*orphans, change.admin);
  add_output_option(*orphans, change.form);
  orphans->callback([&, ignores] {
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
    add_allow_refusals(*command, change);
    add_pool_option(*command, change);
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
  add_no_save(*command, change)->excludes("--cancel", "--max-pause");
}

void add_rollout_options(CLI::App& command, ChangeOptions& change) {
  add_allow_refusals(command, change);
  command
      .add_option("--prefix",
                  "the start of the keys, '' for all keys; may be repeated\n"
                  "(default: the list in the cluster and in the proxy's file)")
      ->type_name("TEXT")
      ->take_all()
      ->each([&change](const std::string& prefix) {
        change.request.listed_prefixes.push_back(prefix);
      });
  auto* compress = add_text_setting(command, "--compress", "compress",
                                    "the next stage of compression, up or down", change)
                       ->check(CLI::IsMember({"off", "read", "on"}));
  add_text_setting(command, "--encrypt", "encrypt", "the next stage of encryption, up or down",
                   change)
      ->check(CLI::IsMember({"off", "read", "write", "strict"}))
      ->excludes(compress);
  add_text_setting(command, "--keys", "keys",
                   "the ids of all keys, with commas; the first key encrypts\n"
                   "(default: as before, or the first key of the proxy's file)",
                   change);
  add_text_setting(command, "--leases", "leases",
                   "add the prefixes to lease_prefixes, or remove them", change)
      ->check(CLI::IsMember({"on", "off"}));
  add_text_setting(command, "--near-cache", "near_cache",
                   "add the prefixes to near_cache_prefixes, or remove them", change)
      ->check(CLI::IsMember({"on", "off"}));
  add_text_setting(command, "--compress-except", "compress_except",
                   "add the prefixes to compress_except, or remove them", change)
      ->check(CLI::IsMember({"on", "off"}));
  add_text_setting(command, "--encrypt-except", "encrypt_except",
                   "add the prefixes to encrypt_except, or remove them", change)
      ->check(CLI::IsMember({"on", "off"}));
  add_text_setting(command, "--lease-except", "lease_except",
                   "add the prefixes to lease_except, or remove them", change)
      ->check(CLI::IsMember({"on", "off"}));
  command.add_flag("--force", change.request.force,
                   "go on although proxies or values are not ready;\n"
                   "without a change, end the rollout that runs");
  add_skip_check(command, change);
  command.footer("Without a change, the command waits for the rollout that runs.");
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
  const auto add = [&](const char* verb, const char* what) {
    auto* command = add_change(pool, verb, what, true, change, result);
    add_pool_option(*command, change);
    return command;
  };
  add_rollout_options(
      *add("rollout", "change compression, encryption, leases or the near cache by one step"),
      change);
  auto* replicas = add("replicas", "change the number of replicas of a quorum pool");
  add_number_setting(*replicas, "replicas", "replicas", "3 or 5", change)->required();
  add_skip_check(*replicas, change);
  auto* recover = add("recover",
                      "go on with the remaining copies, after a shard or a slot\nhas lost the "
                      "servers that had all writes");
  recover->add_option("--without", change.request.without,
                      "backends that are lost permanently, with their data; a transaction that "
                      "loses a write may stay half done");
  auto* acknowledge = add("acknowledge", "end the incident of a loss, and of all older ones");
  add_number_setting(*acknowledge, "loss", "loss", "the number that `quorate status` shows", change)
      ->required();
  add("adopt", "use the data of servers that have swapped addresses,\nor whose cluster is lost");
  auto* save = add_change(pool, "save", "let the servers with persistence save, one at a time",
                          false, change, result);
  add_pool_option(*save, change);
  save->add_flag("--force", change.request.force,
                 "save nothing, and let the steps go on that wait for a save");
  auto* release = add(
      "release", "give the servers back as plain primaries with replicas,\nand stop managing them");
  release->add_flag("--no-rewrite", change.request.skips_rewrite,
                    "send no CONFIG REWRITE; the servers' files then need `replicaof`");
  release->add_flag("--force", change.request.force,
                    "go on although a server is down, fails, or is not in sync");
  add_change(pool, "remove", "make the cluster forget a pool that no configuration file has", true,
             change, result)
      ->add_option("-p,--pool", change.request.pool, "the pool")
      ->required();
  auto* set = add("set", "change a pool's consistency, health checks or ring");
  set->add_option("--consistency", change.request.consistency,
                  "the consistency mode; the data stays")
      ->check(CLI::IsMember({"none", "async", "all"}));
  add_agreed_settings(*set, change.request);
  set->add_flag("--force", change.request.force,
                "go to none although a primary persists less than its replica");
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

}  // namespace

void add_agreed_settings(CLI::App& command, control::OperatorRequest& request) {
  for (const control::AgreedSetting& setting : control::agreed_settings_by_position())
    add_agreed_setting(command, setting, request);
}

void add_change_commands(CLI::App& app, ChangeOptions& change, int& result) {
  add_member_commands(*app.get_subcommand("member"), change, result);
  add_backend_commands(*app.get_subcommand("backend"), change, result);
  add_orphans_command(*app.get_subcommand("backend"), change, result);
  add_pool_commands(*app.get_subcommand("pool"), change, result);

  auto* script = app.add_subcommand("script", "manage the scripts that have kept a server busy");
  script->require_subcommand(1);
  auto* allow = add_change(*script, "allow", "let clients call a refused script again", false,
                           change, result);
  allow->add_option("name", change.request.name, "the script's SHA-1, or the function's name")
      ->required();
  allow->add_option("-p,--pool", change.request.pool, "only in this pool");
}

void add_apply_commands(CLI::App& app, ApplyOptions& options, int& result) {
  ChangeOptions& change = options.change;
  const auto add = [&](const char* name, const char* what, auto run) {
    auto* command = app.add_subcommand(name, what);
    command->add_option("file", options.file,
                        "a configuration, or its pools (default: the proxy's own file)");
    command->add_option("-p,--pool", change.request.pool, "only this pool, and no reload");
    add_admin_option(*command, change.admin);
    add_output_option(*command, change.form);
    add_hidden_keys_flag(*command, options.allows_hidden_keys);
    command->callback([&, command, run] {
      options.takes_admin_from_file = command->count("--admin") + command->count("--config") == 0 &&
                                      std::getenv("QUORATE_ADMIN") == nullptr;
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
  apply->add_flag("--delete-orphans", change.request.deletes_orphans,
                  "delete keys from servers that do not own them");
}

}  // namespace quorate::cli
