// Declares the commands for a cluster or a proxy that has failed.
#include <iostream>
#include <memory>

#include "proxy/cli/admin_client.h"
#include "proxy/cli/debug/debug_zip_command.h"
#include "proxy/cli/offline_commands.h"
#include "proxy/cli/options/commands.h"
#include "proxy/cli/options/shared_options.h"

namespace quorate::cli {

namespace {

void add_recover_command(CLI::App& member, int& result) {
  const auto options = std::make_shared<RecoverOptions>();
  auto* recover = member.add_subcommand("recover",
                                        "rebuild the cluster from one stopped member\n"
                                        "(after the loss of a majority, or a corrupt Raft term)");
  add_config_option(*recover, options->config_file, "the stopped member's configuration");
  recover->add_flag("--force", options->force,
                    "recover now; without this flag, only show the plan");
  recover->callback([options, &result] { result = run_recover(*options, std::cout, std::cerr); });
}

void add_debug_command(CLI::App& app, int& result) {
  const auto options = std::make_shared<DebugZipOptions>();
  auto* debug = app.add_subcommand("debug", "collect facts for a bug report");
  debug->require_subcommand(1);
  auto* zip = debug->add_subcommand(
      "zip", "write a proxy's state into a zip file, without secrets and keys");
  zip->add_option("file", options->file,
                  "the new file (default: quorate-debug-TIME.zip);\n- is standard output");
  add_admin_option(*zip, options->admin);
  options->config_file = kDefaultConfigFile;
  zip->add_option("-c,--config", options->config_file,
                  "the configuration, in case the proxy is down")
      ->capture_default_str();
  add_time_option(*zip, "--timeout", options->timeout,
                  "how long to wait for the proxy (default: 10s)");
  zip->footer("Exit codes: 0 the file has every part, 1 a part is missing.");
  zip->callback([options, &result] {
    options->admin = answering_admin(options->admin);
    result = run_debug_zip(*options, std::cout, std::cerr);
  });
}

}  // namespace

void add_recovery_commands(CLI::App& app, int& result) {
  add_recover_command(*app.get_subcommand("member"), result);
  add_debug_command(app, result);
}

}  // namespace quorate::cli
