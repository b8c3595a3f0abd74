#include "proxy/cli/proxy_commands.h"

#include <chrono>
#include <ostream>
#include <sstream>

#include "proxy/admin/command_replies.h"
#include "proxy/admin/token.h"
#include "proxy/cli/admin_access.h"
#include "proxy/cli/table.h"
#include "proxy/common/json_fields.h"
#include "proxy/control/apply/reload_lines.h"
#include "proxy/exit_code.h"
#include "proxy/process/upgrade/outcome.h"

namespace quorate::cli {

OrExitCode<admin::ReloadReply> ask_for_reload(const ReloadOptions& options, std::ostream& err) {
  // A path of its own, because an older proxy would ignore a flag and reload.
  const char* path = options.dry_run ? "/api/v1/reload/check" : "/api/v1/reload";
  std::string flags = options.allows_hidden_keys ? admin::kAllowHiddenKeys : "";
  if (options.force) flags.append(" ").append(admin::kForcePolicies);
  if (options.includes_members) flags.append(" ").append(admin::kIncludeMembers);
  const AdminAnswer answer = admin_post(options.admin, path, flags);
  const auto read = common::read_json<admin::ReloadReply>(answer.text);
  if (!answer.has_reply() || !read.ok()) return base::Failure{report_answer(answer, err)};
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
  const auto why = options.dry_run && !options.allows_hidden_keys
                       ? control::refusal_for_hidden_keys(reply.changes)
                       : std::nullopt;
  if (why) err << "warning: " << *why << "\n";
  if (options.dry_run) err << "dry run: nothing was changed\n";
  return kExitOk;
}

int run_upgrade(const UpgradeOptions& options, std::ostream& out, std::ostream& err) {
  // The new process checks only `db`, and release 0.3.0 does not tell it that. The running process
  // knows which keys the file would hide, unless it cannot read the file.
  std::ostringstream refusal;
  if (const auto reload = ask_for_reload({.admin = options.admin, .dry_run = true}, refusal)) {
    if (const auto why = control::refusal_for_hidden_keys(reload.value().changes)) {
      err << "quorate: nothing was changed, because " << *why << "\n";
      return kExitFailed;
    }
  } else if (refusal.str().contains(control::kBeforeThisFile)) {
    err << refusal.str();
    return kExitFailed;
  }
  const std::string timeout_ms = std::to_string(options.timeout / std::chrono::milliseconds(1));
  const AdminAnswer answer =
      admin_post(options.admin, "/api/v1/upgrade", timeout_ms, options.timeout + kAnswerTimeout);
  if (!answer.has_reply()) return report_answer(answer, err);
  if (answer.status == 404 || answer.status == 405) {
    err << "quorate: the running release cannot hand over; restart it\n";
    return kExitFailed;
  }
  if (!common::read_json<admin::Refusal>(answer.text)) return report_answer(answer, err);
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

int run_unpause(const UnpauseOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer answer = admin_post(options.admin, "/api/v1/unpause", options.pool);
  if (!answer.has_reply()) return report_answer(answer, err);
  if (answer.status != 200) {
    err << "quorate: " << excerpt_of(answer) << "\n";
    return kExitFailed;
  }
  out << answer.text;
  return kExitOk;
}

int run_token(const std::string& admin, std::ostream& out, std::ostream& err) {
  const std::string one = answering_admin(admin, /*needs_token=*/true);
  // The file may be that of a proxy that has ended.
  const AdminAnswer answer = admin_get_with_token(one, "/api/v1/limits");
  if (!answer.is_ok()) return report_answer(answer, err);
  const auto token = admin::read_token(parse_admin(one).value().port);
  if (!token.ok() || !has_token_of(one)) {
    err << "quorate: only the user of the proxy at " << one << " has its token, on that host\n";
    return kExitFailed;
  }
  out << token.value() << "\n";
  return kExitOk;
}

int run_health(const HealthOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer answer = admin_get(options.admin, options.live ? "/livez" : "/readyz?verbose");
  if (!answer.has_reply()) return report_answer(answer, err);
  out << answer.text;
  return answer.status == 200 ? kExitOk : kExitFailed;
}

}  // namespace quorate::cli
