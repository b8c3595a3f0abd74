#include "proxy/cli/reload_command.h"

#include <ostream>

#include "proxy/admin/replies.h"
#include "proxy/cli/admin_client.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

int run_reload(const ReloadOptions& options, std::ostream& out, std::ostream& err) {
  // A path of its own, because an older proxy would ignore a flag and reload.
  const char* path = options.dry_run ? "/api/v1/reload/check" : "/api/v1/reload";
  const AdminAnswer answer = admin_post(options.admin, path, {}, err);
  if (answer.exit_code != kExitOk) return answer.exit_code;
  const auto read = admin::read_reply<admin::ReloadReply>(answer.body);
  if (!read.ok()) {
    err << "quorate: " << options.admin << " answered " << answer.status << ": "
        << excerpt_of(answer) << "\n";
    return kExitFailed;
  }
  const admin::ReloadReply& reply = read.value();
  err << reply.diagnostics;
  if (!reply.ok) {
    err << "quorate: nothing was changed\n";
    return kExitConfiguration;
  }
  for (const auto& change : reply.changes) out << change << "\n";
  if (reply.changes.empty()) err << "no changes\n";
  if (options.dry_run) err << "dry run: nothing was changed\n";
  return kExitOk;
}

}  // namespace quorate::cli
