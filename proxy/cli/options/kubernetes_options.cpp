// Declares `quorate kubernetes` and its options.
#include <iostream>
#include <memory>

#include "proxy/cli/kubernetes/server_agent.h"
#include "proxy/cli/kubernetes/upgrade_hook.h"
#include "proxy/cli/options/commands.h"

namespace quorate::cli {

namespace {

void add_server_pod_commands(CLI::App& group, int& result) {
  const auto options = std::make_shared<kubernetes::ServerOptions>();
  auto* agent = group.add_subcommand(
      "agent", "run beside a server; after SIGTERM, end when the server may stop");
  auto* ready = group.add_subcommand("ready", "exit with 0 if a server is a primary, or in sync");
  agent->add_option("address", options->address, "the server's address in its pool")->required();
  ready->add_option("address", options->address, "the server's address (default: all servers)")
      ->envname("QUORATE_SERVER");
  for (CLI::App* command : {agent, ready}) {
    command->add_option("--admin", options->admin, "the voters' admin addresses: A,B,C")
        ->capture_default_str();
    command->add_option("--redis", options->redis,
                        "the server's address inside the pod, without TLS");
    command->add_option("--logins", options->logins, "the folder with the server's passwords")
        ->type_name("DIR")
        ->needs("--redis");
  }
  agent->add_option("--memcached", options->memcached, "the same for a memcached")
      ->excludes("--redis");
  agent
      ->add_option("--server-certificate", options->certificate,
                   "make the server load this file again when it changes")
      ->type_name("FILE");
  agent
      ->add_option(
          "--redis-config", options->redis_config,
          "when this file changes, give the server its maxmemory\nand maxmemory-policy at once")
      ->type_name("FILE")
      ->needs("--redis");
  agent
      ->add_option("--sidecar-rules", options->sidecar_rules,
                   "the ACL rules of the sidecars' users")
      ->needs("--logins");
  agent->add_option("--timeout-seconds", options->timeout_seconds, "the longest wait after SIGTERM")
      ->capture_default_str();
  agent->callback([options, &result] { result = kubernetes::run_agent(*options, std::cerr); });
  ready->callback([options, &result] { result = kubernetes::run_ready(*options, std::cerr); });
}

void add_upgrade_hook_command(CLI::App& group, int& result) {
  const auto options = std::make_shared<kubernetes::HookOptions>();
  auto* apply = group.add_subcommand("apply", "join as an observer, and apply its file's pool");
  apply->add_option("file", options->file, "the observer's configuration")->required();
  auto* before = apply->add_flag("--before")
                     ->description(
                         "the pods have not changed yet: check the plan, and\napply it only if "
                         "servers or voters leave");
  apply->add_flag("--keep-shards", options->keeps_shards, "refuse a file with fewer shards");
  apply->add_flag("--allow-hidden-keys", options->allows_hidden_keys, "as for quorate apply");
  apply->add_flag("--allow-plaintext", options->allows_plaintext, "as for quorate apply");
  apply->add_flag("--allow-refusals", options->change.request.allow_refusals,
                  "as for quorate apply");
  apply->add_flag("--delete-orphans", options->change.request.deletes_orphans,
                  "as for quorate apply");
  apply->add_option_function<unsigned>(
      "--max-pause-ms",
      [options](unsigned count) { options->change.request.numbers["max_pause_ms"] = count; },
      "as --max-pause of quorate apply");
  apply->callback([options, before, &result] {
    result = *before ? kubernetes::run_before_upgrade(*options, std::cerr)
                     : kubernetes::run_after_upgrade(*options, std::cerr);
  });
}

}  // namespace

void add_kubernetes_commands(CLI::App& app, int& result) {
  auto* group = app.add_subcommand("kubernetes", "the commands of the Helm chart's pods");
  group->require_subcommand(1);
  add_server_pod_commands(*group, result);
  add_upgrade_hook_command(*group, result);
  add_backup_job_commands(*group, result);
  group->group("");  // Nobody types these commands. Set earlier, this would hide them here, too.
}

}  // namespace quorate::cli
