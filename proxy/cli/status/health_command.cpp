#include "proxy/cli/status/health_command.h"

#include <iostream>
#include <memory>
#include <string>

#include "proxy/cli/admin_client.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

struct HealthOptions {
  std::string admin = "127.0.0.1:9180";
  bool live = false;
};

int run_health(const HealthOptions& options) {
  const AdminAnswer answer =
      admin_get(options.admin, options.live ? "/livez" : "/readyz?verbose", std::cerr);
  if (answer.exit_code != kExitOk) return answer.exit_code;
  std::cout << answer.text;
  return answer.status == 200 ? kExitOk : kExitFailed;
}

}  // namespace

void add_health_command(CLI::App& app, int& result) {
  const auto options = std::make_shared<HealthOptions>();
  auto* health =
      app.add_subcommand("health", "exit with 0 if a proxy is ready, for a container's probe");
  health->add_option("--admin", options->admin, "the proxy's admin address")->capture_default_str();
  health->add_flag("--live", options->live, "only ask whether the proxy answers");
  health->callback([options, &result] { result = run_health(*options); });
}

}  // namespace quorate::cli
