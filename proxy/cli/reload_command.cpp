#include "proxy/cli/reload_command.h"

#include <ostream>

#include "proxy/admin/admin_api.h"
#include "proxy/cli/admin_client.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

base::Result<admin::ReloadReply, int> ask_for_reload(const ReloadOptions& options,
                                                     std::ostream& err) {
  // A path of its own, because an older proxy would ignore a flag and reload.
  const char* path = options.dry_run ? "/api/v1/reload/check" : "/api/v1/reload";
  std::string flags = options.allows_hidden_keys ? admin::kAllowHiddenKeys : "";
  if (options.force) flags.append(" ").append(admin::kForcePolicies);
  const AdminAnswer answer = admin_post(options.admin, path, flags, err);
  if (answer.exit_code != kExitOk) return base::Failure{answer.exit_code};
  const auto read = common::read_json<admin::ReloadReply>(answer.text);
  if (!read.ok()) {
    err << "quorate: " << options.admin << " answered " << answer.status << ": "
        << excerpt_of(answer) << "\n";
    return base::Failure{int{kExitFailed}};
  }
  if (read.value().ok) return read.value();
  err << read.value().diagnostics << "quorate: nothing was changed\n";
  return base::Failure{int{kExitConfiguration}};
}

int run_reload(const ReloadOptions& options, std::ostream& out, std::ostream& err) {
  const auto answered = ask_for_reload(options, err);
  if (!answered.ok()) return answered.error();
  const admin::ReloadReply& reply = answered.value();
  err << reply.diagnostics;
  for (const auto& change : reply.changes) out << change << "\n";
  if (reply.changes.empty()) err << "no changes\n";
  if (options.dry_run) err << "dry run: nothing was changed\n";
  return kExitOk;
}

}  // namespace quorate::cli
