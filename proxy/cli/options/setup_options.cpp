// Declares the commands that try, prepare and start a proxy.

#include <iostream>
#include <memory>

#include "proxy/cli/check/check_command.h"
#include "proxy/cli/offline_commands.h"
#include "proxy/cli/options/commands.h"
#include "proxy/cli/options/shared_options.h"
#include "proxy/cli/playground/playground_command.h"
#include "proxy/process/run.h"
#include "proxy/process/upgrade/new_program.h"

namespace quorate::cli {

namespace {

void add_run_command(CLI::App& app, const std::vector<std::string>& words, int& result) {
  const auto options = std::make_shared<process::RunOptions>();
  auto* run = app.add_subcommand("run", "start a proxy");
  add_config_option(*run, options->config_file, "the configuration file (TOML)");
  run->add_option("--ready-file", options->ready_file,
                  "write the pid and addresses here as JSON once clients are accepted");
  run->add_flag("--watch", options->watches_config,
                "reload when the file changes, as a mounted ConfigMap does");
  add_hidden_keys_flag(*run, options->allows_hidden_keys);
  run->add_option(std::string(process::upgrade::kTakeOverOption), options->take_over)->group("");
  run->callback([options, words, &result]() noexcept {
    options->command = process::upgrade::own_command(words);
    result = process::run(*options);
  });
}

void add_playground_command(CLI::App& app, const std::string& program, int& result) {
  const auto options = std::make_shared<PlaygroundOptions>();
  options->program = program;
  auto* playground = app.add_subcommand(
      "playground", "try quorate: kill local servers and proxies under a checked load");
  add_time_option(*playground, "--for", options->length, "end after this time, such as 30s");
  playground->add_flag("--tour", options->tour, "press each key in turn, and then end");
  playground->add_flag("--leases", options->leases,
                       "count stale reads and database queries without and with leases (key l)");
  playground->add_option("--ready-file", options->ready_file,
                         "write the pids and addresses here as JSON once everything is ready");
  playground->add_flag("--json", options->json, "print only the addresses, as JSON");
  playground->callback(
      [options, &result] { result = run_playground(*options, std::cout, std::cerr); });
}

void add_check_command(CLI::App& app, int& result) {
  const auto options = std::make_shared<CheckOptions>();
  auto* check = app.add_subcommand("check", "validate a configuration and list every error");
  add_config_option(*check, options->file, "the configuration file (TOML)");
  check->add_flag("--print", options->print,
                  "print the configuration with every default filled in");
  check->add_flag("--online", options->online, "also connect to every backend and check it");
  check->callback([options, &result] {
    options->table = is_terminal(STDOUT_FILENO);
    options->colour = error_colour();
    result = run_check(*options, std::cout, std::cerr);
  });
}

void add_voter_key_command(CLI::App& member, int& result) {
  const auto file = std::make_shared<std::string>();
  auto* key = member.add_subcommand("voter-key",
                                    "print the public key with which observers verify the voters");
  add_config_option(*key, *file, "a voter's configuration");
  key->callback([file, &result] { result = run_voter_key(*file, std::cout, std::cerr); });
}

void add_import_command(CLI::App& app, int& result) {
  const auto file = std::make_shared<std::string>();
  auto* import = app.add_subcommand("import", "take over another program's configuration or data");
  import->require_subcommand(1);
  auto* twemproxy = import->add_subcommand(
      "twemproxy", "print a nutcracker.yml as TOML; every key stays on its server");
  twemproxy->add_option("file", *file, "nutcracker.yml")->required();
  twemproxy->callback([file, &result] {
    result = run_import_twemproxy(*file, error_colour(), std::cout, std::cerr);
  });
}

}  // namespace

void add_setup_commands(CLI::App& app, const std::vector<std::string>& words, int& result) {
  add_run_command(app, words, result);
  add_playground_command(app, words.front(), result);
  add_check_command(app, result);
  add_voter_key_command(*app.get_subcommand("member"), result);
  add_import_command(app, result);
}

}  // namespace quorate::cli
