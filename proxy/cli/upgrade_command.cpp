#include "proxy/cli/upgrade_command.h"

#include <chrono>
#include <ostream>

#include "proxy/cli/admin_client.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

int run_upgrade(const UpgradeOptions& options, std::ostream& out, std::ostream& err) {
  const std::string timeout_ms = std::to_string(options.timeout / std::chrono::milliseconds(1));
  const AdminAnswer answer = admin_post(options.admin, "/api/v1/upgrade", timeout_ms, err,
                                        options.timeout + kAnswerTimeout);
  if (answer.exit_code != kExitOk) return answer.exit_code;
  const auto& body = answer.body;
  if (answer.status == 404 || answer.status == 405) {
    err << "quorate: the running release cannot hand over; restart it\n";
    return kExitFailed;
  }
  if (!body.is_object() || !body.contains("ok")) {
    err << "quorate: " << options.admin << " answered " << answer.status << ": "
        << excerpt_of(answer) << "\n";
    return kExitFailed;
  }
  if (options.form == OutputForm::kJson) {
    out << answer.text;
  } else if (answer.status != 200) {
    if (body.contains("output")) err << at(body, "output");
    err << "quorate: not upgraded: " << at(body, "problem") << "\n";
    if (at(body, "old_serves") == "true") {
      err << "quorate: the old process (pid " << at(body, "old_pid") << ") goes on serving\n";
    }
  } else {
    for (const auto& warning : body.value("warnings", nlohmann::ordered_json::array())) {
      err << "warning: " << shown(warning) << "\n";
    }
    out << "upgraded from " << at(body, "old_release") << " (pid " << at(body, "old_pid") << ") to "
        << at(body, "new_release") << " (pid " << at(body, "new_pid") << ")\n"
        << "clients handed over: " << at(body, "clients_moved") << "\n";
    if (at(body, "clients_staying") != "0") {
      out << "clients still with the old process, for at most " << at(body, "drain_timeout") << ": "
          << at(body, "clients_staying") << "\n";
    }
  }
  return answer.status == 200 ? kExitOk : kExitFailed;
}

}  // namespace quorate::cli
