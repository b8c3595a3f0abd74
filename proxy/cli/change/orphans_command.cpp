#include "proxy/cli/change/orphans_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <ostream>
#include <sstream>

#include "proxy/admin/status_reply.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/cli/table.h"
#include "proxy/common/json_fields.h"
#include "proxy/config/utf8.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

using admin::SweptServerReply;

struct EndedSweep {
  int exit_code = kExitOk;
  std::vector<SweptServerReply> servers{};
  admin::SweepRefusal refusal{};  ///< if the proxy has refused
};

/// Starts a sweep, and polls until it ends. Prints a failure on `err`.
EndedSweep await_sweep(const std::string& list, admin::SweepRequest request, std::ostream& err) {
  const std::string admin = answering_admin(list, true);  // only this proxy knows the sweep
  EndedSweep ended;
  const auto poll = [&](base::Duration) -> JobStatus {
    const AdminAnswer answer = admin_post(admin, "/api/v1/orphans", common::write_json(request));
    if (!answer.has_reply()) return {.exit_code = report_answer(answer, err)};
    if (answer.status != 200) {
      ended.refusal = common::read_json_loosely<admin::SweepRefusal>(answer.text);
      const std::string& why = ended.refusal.text;
      return {.exit_code = kExitFailed,
              .message = "quorate: " + (why.empty() ? excerpt_of(answer) : why) + "\n"};
    }
    const auto reply = reply_in<admin::SweepReply>(answer);
    ended.servers = reply.servers;
    if (reply.done) return {.exit_code = kExitOk};
    request = {.id = {std::to_string(reply.id)}};
    return {};
  };
  const auto cancel = [&] {
    request.cancel = true;
    const AdminAnswer answer =
        admin_post(admin, "/api/v1/orphans", common::write_json(request), std::chrono::seconds(1));
    if (!answer.has_reply()) report_answer(answer, err);
  };
  ended.exit_code =
      await_job({.poll = poll, .cancel = cancel, .interval = std::chrono::milliseconds(500)}, err);
  return ended;
}

uint64_t sum_over(const std::vector<SweptServerReply>& servers,
                  uint64_t SweptServerReply::* count) {
  uint64_t sum = 0;
  for (const SweptServerReply& server : servers) sum += server.*count;
  return sum;
}

/// Returns "address: why" for each server that could not be swept.
std::vector<std::string> sweep_problems(const std::vector<SweptServerReply>& servers) {
  std::vector<std::string> problems;
  for (const SweptServerReply& server : servers) {
    const std::string problem = config::printable(server.problem);
    if (!problem.empty()) problems.push_back(server.address + ": " + problem);
  }
  return problems;
}

int print_sweep_problems(const std::vector<SweptServerReply>& servers, std::ostream& err) {
  const auto problems = sweep_problems(servers);
  for (const std::string& problem : problems)
    err << "quorate: orphans may be left on " << problem << "\n";
  return problems.empty() ? kExitOk : kExitFailed;
}

int delete_orphans(const std::string& admin, admin::SweepRequest request, const char* when,
                   std::ostream& err) {
  request.deletes = true;
  const auto [exit_code, servers, refusal] = await_sweep(admin, request, err);
  if (exit_code != kExitOk) return exit_code;
  err << "deleted " << sum_over(servers, &SweptServerReply::deleted) << " orphans " << when
      << " the change\n";
  return print_sweep_problems(servers, err);
}

/// Returns true if a backend of the pool is not on the ring yet. An empty `name` means any pool.
bool has_joining_backend(const admin::StatusReply& status, const std::string& name) {
  for (const admin::PoolReply& pool : status.pools) {
    if (!name.empty() && pool.name != name) continue;
    for (const admin::BackendReply& backend : pool.backends) {
      if (backend.state == admin::BackendStatus::kJoining && !backend.spare) return true;
    }
  }
  return false;
}

/// Returns true if the proxy has applied the change, and no backend of its pool is still joining.
bool is_on_the_ring(const admin::StatusReply& status, const admin::ChangeReply& done) {
  return status.cluster.applied >= done.index.value_or(0) &&
         !has_joining_backend(status, done.pool);
}

}  // namespace

int run_orphans(const ChangeOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer status = admin_get(options.admin, "/api/v1/status");
  if (!status.has_reply()) return report_answer(status, err);
  const bool is_too_early =
      status.status == 200 &&
      has_joining_backend(reply_in<admin::StatusReply>(status), options.request.pool);
  const auto [exit_code, servers, refusal] =
      await_sweep(options.admin,
                  {.pool = options.request.pool, .deletes = options.request.deletes_orphans}, err);
  if (exit_code != kExitOk) return exit_code;
  Table table({"ADDRESS", "KEYS", "ORPHANS", "DELETED"});
  for (const SweptServerReply& server : servers) {
    table.add({server.address, std::to_string(server.keys), std::to_string(server.orphans),
               std::to_string(server.deleted)});
  }
  write(table, servers, options.form, out);
  for (const SweptServerReply& server : servers) {
    if (!server.databases.empty()) err << server.databases << "\n";
  }
  const int code = print_sweep_problems(servers, err);
  if (!is_too_early || !options.request.deletes_orphans) return code;
  err << "quorate: a backend is still joining and will leave more orphans. Repeat this when it is "
         "up\n";
  return kExitFailed;
}

KeysInPlan keys_in_plan(const ChangeOptions& options, const control::OperatorRequest& change,
                        bool hides_keys) {
  std::ostringstream ignored;  // the change itself will report these errors
  const EndedSweep ended =
      await_sweep(options.admin, {.change = {common::write_json(change)}}, ignored);
  if (ended.exit_code != kExitOk) {
    if (ended.refusal.outcome == admin::CommandOutcome::kInvalid) return {};
    return {.lines = {"orphans were not counted: " + ended.refusal.text}};
  }
  const std::vector<SweptServerReply>& servers = ended.servers;
  const bool is_partial = std::ranges::any_of(servers, &SweptServerReply::partial);
  std::vector<std::string> lines;
  const auto tell = [&](uint64_t SweptServerReply::* field, const char* what) {
    const uint64_t count = sum_over(servers, field);
    if (count != 0)
      lines.push_back(fmt::format("{}{} {}", is_partial ? "at least " : "", count, what));
  };
  tell(&SweptServerReply::orphans,
       "keys are orphaned: they are on a server that does not own them");
  if (!options.request.deletes_orphans)
    tell(&SweptServerReply::returning, "orphans are served again: their old values come back");
  tell(&SweptServerReply::leaving, hides_keys
                                       ? "keys would not be found: their old owner keeps them"
                                       : "keys become orphans: their old owner keeps its copy");
  if (!lines.empty()) {
    lines.emplace_back(options.request.deletes_orphans
                           ? "all orphans are deleted, before the change and after it"
                           : "orphans are deleted only with --delete-orphans, or by quorate "
                             "backend orphans --delete");
  }
  for (const SweptServerReply& server : servers) {
    if (!server.databases.empty()) lines.push_back(server.databases);
  }
  if (is_partial) {
    lines.push_back(
        fmt::format("only {} keys were searched for orphans; quorate backend orphans searches all",
                    sum_over(servers, &SweptServerReply::keys)));
  }
  const auto problems = sweep_problems(servers);
  for (const std::string& problem : problems) {
    lines.push_back("orphans were not counted on " + problem);
  }
  return {std::move(lines),
          is_partial || !problems.empty() || sum_over(servers, &SweptServerReply::keys) > 0};
}

int delete_orphans_before(const ChangeOptions& options, const control::OperatorRequest& change,
                          std::ostream& err) {
  const int code =
      delete_orphans(options.admin, {.change = {common::write_json(change)}}, "before", err);
  if (code != kExitOk) err << "quorate: the ring was not changed\n";
  return code;
}

int delete_orphans_after(const ChangeOptions& options, const admin::ChangeReply& done,
                         std::ostream& err) {
  const auto poll = [&](base::Duration waited) -> JobStatus {
    const AdminAnswer status = admin_get(options.admin, "/api/v1/status");
    if (!status.has_reply()) report_answer(status, err);
    if (status.is_ok() && is_on_the_ring(reply_in<admin::StatusReply>(status), done))
      return {.exit_code = kExitOk};
    if (status.is_ok() && waited < std::chrono::minutes(1)) return {};
    return {.exit_code = kExitFailed,
            .message =
                "quorate: the change is not on the ring yet. Afterwards, run: quorate backend "
                "orphans --delete\n"};
  };
  const int code = await_job({.poll = poll, .interval = std::chrono::milliseconds(100)}, err);
  return code == kExitOk ? delete_orphans(options.admin, {.pool = done.pool}, "after", err) : code;
}

}  // namespace quorate::cli
