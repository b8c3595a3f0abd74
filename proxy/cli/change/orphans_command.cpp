#include "proxy/cli/change/orphans_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <ostream>
#include <sstream>

#include "proxy/cli/admin_client.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/cli/table.h"
#include "proxy/config/utf8.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

/// Starts a sweep, polls until it ends, and returns the last reply. Prints a failure on `err`.
AdminAnswer await_sweep(const std::string& list, Json request, std::ostream& err) {
  const std::string admin = answering_admin(list, true);  // only this proxy knows the sweep
  AdminAnswer answer;
  const auto poll = [&](base::Duration) -> JobStatus {
    answer = admin_post(admin, "/api/v1/orphans", request.dump(), err);
    if (!answer.body.is_object()) answer.body = Json::object();
    if (answer.exit_code != kExitOk) return {.exit_code = answer.exit_code};
    if (answer.status != 200) {
      return {.exit_code = kExitFailed,
              .message = "quorate: " + answer.body.value("text", excerpt_of(answer)) + "\n"};
    }
    if (answer.body.value("done", true)) return {.exit_code = kExitOk};
    request = {{"id", answer.body.at("id")}};
    return {};
  };
  const auto cancel = [&] {
    request["cancel"] = true;
    admin_post(admin, "/api/v1/orphans", request.dump(), err, std::chrono::seconds(1));
  };
  const int exit_code =
      await_job({.poll = poll, .cancel = cancel, .interval = std::chrono::milliseconds(500)}, err);
  answer.exit_code = exit_code;
  return answer;
}

uint64_t sum_over(const Json& servers, const char* field) {
  uint64_t sum = 0;
  for (const Json& server : servers) sum += server.value(field, uint64_t{0});
  return sum;
}

/// Returns "address: why" for each server that could not be swept.
std::vector<std::string> sweep_problems(const Json& servers) {
  std::vector<std::string> problems;
  for (const Json& server : servers) {
    const std::string problem = config::printable(server.value("problem", ""));
    if (!problem.empty()) problems.push_back(server.value("address", "") + ": " + problem);
  }
  return problems;
}

int print_sweep_problems(const Json& servers, std::ostream& err) {
  const auto problems = sweep_problems(servers);
  for (const std::string& problem : problems)
    err << "quorate: orphans may be left on " << problem << "\n";
  return problems.empty() ? kExitOk : kExitFailed;
}

int delete_orphans(const std::string& admin, Json request, const char* when, std::ostream& err) {
  request["delete"] = true;
  const AdminAnswer answer = await_sweep(admin, request, err);
  if (answer.exit_code != kExitOk) return answer.exit_code;
  const Json& servers = answer.body.at("servers");
  err << "deleted " << sum_over(servers, "deleted") << " orphans " << when << " the change\n";
  return print_sweep_problems(servers, err);
}

/// Returns true if a backend of the pool is not on the ring yet. An empty `name` means any pool.
bool has_joining_backend(const Json& status, const std::string& name) {
  for (const Json& pool : status.at("pools")) {
    if (!name.empty() && pool.at("name") != name) continue;
    for (const Json& backend : pool.at("backends")) {
      if (backend.value("state", "") == "joining" && !backend.value("spare", false)) return true;
    }
  }
  return false;
}

/// Returns true if the proxy has applied the change, and no backend of its pool is still joining.
bool is_on_the_ring(const Json& status, const Json& done) {
  return applied_index(status) >= done.value("index", uint64_t{0}) &&
         !has_joining_backend(status, done.value("pool", ""));
}

}  // namespace

int run_orphans(const ChangeOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer status = admin_get(options.admin, "/api/v1/status", err);
  if (status.exit_code != kExitOk) return status.exit_code;
  const bool is_too_early =
      status.body.is_object() && has_joining_backend(status.body, options.request.pool);
  const AdminAnswer answer = await_sweep(
      options.admin, {{"pool", options.request.pool}, {"delete", options.request.deletes_orphans}},
      err);
  if (answer.exit_code != kExitOk) return answer.exit_code;
  const Json& servers = answer.body.at("servers");
  Table table({"ADDRESS", "KEYS", "ORPHANS", "DELETED"});
  for (const Json& server : servers) {
    table.add({server.value("address", ""), server.at("keys").dump(), server.at("orphans").dump(),
               server.at("deleted").dump()});
  }
  write(table, servers, options.form, out);
  const int code = print_sweep_problems(servers, err);
  if (!is_too_early || !options.request.deletes_orphans) return code;
  err << "quorate: a backend is still joining and will leave more orphans. Repeat this when it is "
         "up\n";
  return kExitFailed;
}

KeysInPlan keys_in_plan(const ChangeOptions& options, const control::OperatorRequest& change,
                        bool hides_keys) {
  std::ostringstream ignored;  // the change itself will report these errors
  const AdminAnswer answer =
      await_sweep(options.admin, {{"change", Json::parse(common::write_json(change))}}, ignored);
  if (answer.exit_code != kExitOk) {
    if (answer.body.value("outcome", "invalid") == "invalid") return {};
    return {.lines = {"orphans were not counted: " + answer.body.value("text", "")}};
  }
  const Json& servers = answer.body.at("servers");
  const bool is_partial = std::any_of(servers.begin(), servers.end(),
                                      [](const Json& one) { return one.value("partial", false); });
  std::vector<std::string> lines;
  const auto tell = [&](const char* field, const char* what) {
    const uint64_t count = sum_over(servers, field);
    if (count != 0)
      lines.push_back(fmt::format("{}{} {}", is_partial ? "at least " : "", count, what));
  };
  tell("orphans", "keys are orphaned: they are on a server that does not own them");
  if (!options.request.deletes_orphans)
    tell("returning", "orphans are served again: their old values come back");
  tell("leaving", hides_keys ? "keys would not be found: their old owner keeps them"
                             : "keys become orphans: their old owner keeps its copy");
  if (!lines.empty()) {
    lines.emplace_back(options.request.deletes_orphans
                           ? "all orphans are deleted, before the change and after it"
                           : "orphans are deleted only with --delete-orphans, or by quorate "
                             "backend orphans --delete");
  }
  if (is_partial) {
    lines.push_back(
        fmt::format("only {} keys were searched for orphans; quorate backend orphans searches all",
                    sum_over(servers, "keys")));
  }
  const auto problems = sweep_problems(servers);
  for (const std::string& problem : problems) {
    lines.push_back("orphans were not counted on " + problem);
  }
  return {std::move(lines), is_partial || !problems.empty() || sum_over(servers, "keys") > 0};
}

int delete_orphans_before(const ChangeOptions& options, const control::OperatorRequest& change,
                          std::ostream& err) {
  const int code = delete_orphans(
      options.admin, {{"change", Json::parse(common::write_json(change))}}, "before", err);
  if (code != kExitOk) err << "quorate: the ring was not changed\n";
  return code;
}

int delete_orphans_after(const ChangeOptions& options, const Json& done, std::ostream& err) {
  const auto poll = [&](base::Duration waited) -> JobStatus {
    const AdminAnswer status = admin_get(options.admin, "/api/v1/status", err);
    if (status.body.is_object() && is_on_the_ring(status.body, done)) return {.exit_code = kExitOk};
    if (status.body.is_object() && waited < std::chrono::minutes(1)) return {};
    return {.exit_code = kExitFailed,
            .message =
                "quorate: the change is not on the ring yet. Afterwards, run: quorate backend "
                "orphans --delete\n"};
  };
  const int code = await_job({.poll = poll, .interval = std::chrono::milliseconds(100)}, err);
  return code == kExitOk ? delete_orphans(options.admin, {{"pool", done.at("pool")}}, "after", err)
                         : code;
}

}  // namespace quorate::cli
