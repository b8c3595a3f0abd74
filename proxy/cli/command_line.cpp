#include "proxy/cli/command_line.h"

#include <cstdlib>
#include <functional>
#include <iostream>
#include <span>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "proxy/cli/admin_access.h"
#include "proxy/cli/manual/manual_commands.h"
#include "proxy/cli/options/change_options.h"
#include "proxy/cli/options/commands.h"
#include "proxy/config/parser/nearest.h"
#include "proxy/exit_code.h"
#include "proxy/version.h"

namespace quorate::cli {

namespace {

constexpr const char* kFooter =
    "Exit codes: 0 ok, 1 failed, 2 usage, 3 configuration, 4 unreachable, 5 no leader,\n"
    "6 a drill's hypothesis did not hold.\n"
    "Environment: QUORATE_ADMIN is the default of --admin; QUORATE_CACERT, QUORATE_CERT and\n"
    "QUORATE_KEY are those of --cacert, --cert and --key. QUORATE_TOKEN_FILE has an\n"
    "operator's token.\n"
    "Configuration: conf/quorate.toml lists every key, its unit and its default.";

/// CLI11's envname() would override an --admin, because several commands share one variable.
void set_default_admin(CLI::App& command, const std::string& address) {
  if (CLI::Option* admin = command.get_option_no_throw("--admin")) admin->default_val(address);
  for (CLI::App* below : command.get_subcommands([](CLI::App*) { return true; })) {
    set_default_admin(*below, address);
  }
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

/// Returns the command that the first words name. Returns nullptr if `app` does not have it, or if
/// it is only a group of commands.
CLI::App* named_command(CLI::App& app, std::span<char*> words) {
  if (words.empty()) return nullptr;
  const auto found =
      app.get_subcommands([&](CLI::App* one) { return one->get_name() == words[0]; });
  if (found.empty()) return nullptr;
  CLI::App& command = *found.front();
  const bool is_group = command.get_require_subcommand_min() != 0 ||
                        !command.get_subcommands([](CLI::App*) { return true; }).empty();
  return is_group ? named_command(command, words.subspan(1)) : &command;
}

}  // namespace

int run_command_line(int argc, char** argv, std::string_view commit) {
  std::string version_line = std::string("quorate ") + kVersion;
  if (!commit.empty()) version_line.append(" (commit ").append(commit).append(")");
  CLI::App app{"quorate: a drop-in Redis and memcached endpoint in front of the servers you have."};
  app.name("quorate");
  app.footer(kFooter);
  set_help_format(app);
  app.set_version_flag("--version", version_line);
  app.require_subcommand(1);
  int result = kExitOk;

  ChangeOptions change_options;
  ApplyOptions apply_options;
  const std::function<void()> declarations[] = {
      [&] { add_daily_commands(app, result); },
      [&] { add_setup_commands(app, {argv, argv + argc}, result); },
      [&] { add_init_command(app, result); },
      [&] { add_change_commands(app, change_options, result); },
      [&] { add_apply_commands(app, apply_options, result); },
      [&] { add_recovery_commands(app, result); },
      [&] { add_backup_commands(app, result); },
      [&] { add_drill_commands(app, result); },
      [&] { add_kubernetes_commands(app, result); }};
  // Declaring all commands takes longer than running most of them, so this stops at the named one.
  CLI::App* named = nullptr;
  for (const auto& declare : declarations) {
    declare();
    named = named_command(app, {argv + 1, argv + argc});
    if (named != nullptr) break;
  }
  add_manual_commands(app, result);
  auto* version = app.add_subcommand("version", "print the version and the commit");
  version->callback([&] { std::cout << version_line << "\n"; });

  add_admin_access(app, named != nullptr ? *named : app);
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
  }
  // A script must not take a part of the output for all of it.
  if (result != kExitOk || std::cout.flush()) return result;
  std::cerr << "quorate: cannot write to standard output\n";
  return kExitFailed;
}

}  // namespace quorate::cli
