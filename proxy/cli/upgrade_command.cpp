#include "proxy/cli/upgrade_command.h"

#include <chrono>
#include <ostream>

#include "proxy/admin/command_replies.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/table.h"
#include "proxy/common/json_fields.h"
#include "proxy/exit_code.h"
#include "proxy/process/upgrade/outcome.h"

namespace quorate::cli {

int run_upgrade(const UpgradeOptions& options, std::ostream& out, std::ostream& err) {
  const std::string timeout_ms = std::to_string(options.timeout / std::chrono::milliseconds(1));
  const AdminAnswer answer = admin_post(options.admin, "/api/v1/upgrade", timeout_ms, err,
                                        options.timeout + kAnswerTimeout);
  if (answer.exit_code != kExitOk) return answer.exit_code;
  if (answer.status == 404 || answer.status == 405) {
    err << "quorate: the running release cannot hand over; restart it\n";
    return kExitFailed;
  }
  if (!common::read_json<admin::Refusal>(answer.text)) {
    err << "quorate: " << options.admin << " answered " << answer.status << ": "
        << excerpt_of(answer) << "\n";
    return kExitFailed;
  }
  const auto reply = common::read_json_loosely<process::upgrade::Reply>(answer.text);
  const process::upgrade::Outcome& outcome = reply.outcome;
  if (options.form == OutputForm::kJson) {
    out << answer.text;
  } else if (answer.status != 200) {
    err << outcome.output << "quorate: not upgraded: " << cell_of(outcome.problem) << "\n";
    if (outcome.old_serves) {
      err << "quorate: the old process (pid " << reply.old_pid << ") goes on serving\n";
    }
  } else {
    for (const std::string& warning : outcome.warnings) err << "warning: " << warning << "\n";
    out << "upgraded from " << reply.old_release << " (pid " << reply.old_pid << ") to "
        << outcome.new_release << " (pid " << outcome.new_pid << ")\n"
        << "clients handed over: " << outcome.clients_moved << "\n";
    if (outcome.clients_staying != 0) {
      out << "clients still with the old process, for at most " << reply.drain_timeout << ": "
          << outcome.clients_staying << "\n";
    }
  }
  return answer.status == 200 ? kExitOk : kExitFailed;
}

}  // namespace quorate::cli
