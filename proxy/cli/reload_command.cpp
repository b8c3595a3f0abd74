#include "proxy/cli/reload_command.h"

#include <ostream>

#include "proxy/cli/admin_client.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

int run_reload(const ReloadOptions& options, std::ostream& out, std::ostream& err) {
  // A path of its own, because an older proxy would ignore a flag and reload.
  const char* path = options.dry_run ? "/api/v1/reload/check" : "/api/v1/reload";
  const AdminAnswer answer = admin_post(options.admin, path, {}, err);
  if (answer.exit_code != kExitOk) return answer.exit_code;
  const auto& body = answer.body;
  if (answer.status == 401 || body.is_discarded() || !body.contains("ok")) {
    err << "quorate: " << options.admin << " answered " << answer.status << ": " << answer.text
        << "\n";
    return kExitFailed;
  }
  err << body.at("diagnostics").get<std::string>();
  if (!body["ok"].get<bool>()) {
    err << "quorate: nothing was changed\n";
    return kExitConfiguration;
  }
  for (const auto& change : body.at("changes")) out << change.get<std::string>() << "\n";
  if (body.at("changes").empty()) err << "no changes\n";
  if (options.dry_run) err << "dry run: nothing was changed\n";
  return kExitOk;
}

}  // namespace quorate::cli
