#include "proxy/cli/change/change_command.h"

#include <fmt/format.h>

#include <chrono>
#include <cstdint>
#include <iosfwd>
#include <istream>
#include <ostream>
#include <sstream>
#include <string>
#include <thread>
#include <utility>

#include <nlohmann/json_fwd.hpp>

#include "consensus/base/error.h"
#include "proxy/admin/replies.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/cli/change/await_migration.h"
#include "proxy/cli/change/await_moves.h"
#include "proxy/cli/change/await_proxies.h"
#include "proxy/cli/change/orphans_command.h"
#include "proxy/cli/change/rollout_command.h"
#include "proxy/cli/status/shard_tables.h"
#include "proxy/config/utf8.h"
#include "proxy/control/changes/policy_commands.h"
#include "proxy/control/changes/ramp_command.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;
using control::OperatorRequest;

// Tells the operator when the server of a drained backend may be stopped.

bool shows_drained(const Json& status, const std::string& pool_name, const std::string& name) {
  for (const Json& pool : status.value("pools", Json::array())) {
    if (pool_name != "-" && at(pool, "name") != pool_name) continue;
    for (const Json& backend : pool.at("backends")) {
      const bool is_meant = at(backend, "name") == name || at(backend, "address") == name;
      if (is_meant && backend.value("drained", false)) return true;
    }
  }
  return false;
}

/// Returns why the server may still be in use, or "". Sets `index`, if 0, to the log entry at which
/// the backend is seen drained. Sets `absent` to a note about the proxies that are down.
std::string use_of_drained(const std::string& admin, const std::string& pool,
                           const std::string& name, uint64_t& index, std::string& absent) {
  if (index == 0) {
    const auto status = poll_status(admin);
    if (!status || !shows_drained(*status, pool, name)) return "its pool still needs it";
    index = applied_index(*status);
  }
  const auto lagging = proxies_without(admin, index);
  if (!lagging) return "no leader answers";
  absent.clear();
  for (const LaggingProxy& proxy : *lagging) {
    if (!proxy.is_down) return "proxy " + proxy.name + " lacks the change";
    absent +=
        (absent.empty() ? "; a proxy that is down does not know it yet: " : ", ") + proxy.name;
  }
  return {};
}

/// Waits a few seconds until every proxy that the leader hears has applied the drain of the backend
/// `name`. Says on `err` whether its server is safe to stop. `done` is the reply to the change.
void report_drained(const std::string& admin, const std::string& name,
                    const nlohmann::ordered_json& done, std::ostream& err) {
  uint64_t index = 0;
  std::string absent;
  const auto poll = [&](base::Duration waited) -> JobStatus {
    const std::string use = use_of_drained(admin, at(done, "pool"), name, index, absent);
    if (!use.empty() && waited < std::chrono::seconds(5)) return {};
    return {.exit_code = kExitOk,
            .message = use.empty() ? name + " is drained (safe to stop)" + absent + "\n"
                                   : "do not stop " + name + " yet: " + use +
                                         "; see quorate backend list\n"};
  };
  await_job({.poll = poll}, err);
}

// Waits until the servers of a shard have done what a command asked for: a new server is in sync,
// or a drained primary has switched over. Interrupting the command stops neither.

/// What a command still waits for.
struct Outstanding {
  std::string text;         ///< empty if the wait is over
  std::string refusal;      ///< why the cluster does not use the server
  bool is_copying = false;  ///< a replica is syncing, which may take any time
};

/// Returns "primary", the stage of a replica, or "" if the server has no part in a shard.
std::string part_in_shard(const Json& pool, const std::string& address) {
  for (const Json& shard : pool.value("shards", Json::array())) {
    if (shard.value("primary", "") == address) return "primary";
    for (const Json& replica : shard.value("replicas", Json::array())) {
      if (replica.value("address", "") == address) return replica.value("stage", "");
    }
  }
  return {};
}

Json backend_at(const Json& pool, const std::string& address) {
  for (const Json& backend : pool.at("backends")) {
    if (backend.value("address", "") == address) return backend;
  }
  return Json::object();
}

Outstanding outstanding_in(const Json& pool, const Json& awaits) {
  const std::string former = awaits.value("demoted", "");
  if (!former.empty() && part_in_shard(pool, former) == "primary") {
    return {.text = former + " is still the primary"};
  }
  for (const Json& entry : awaits.value("in_sync", Json::array())) {
    const std::string address = entry.get<std::string>();
    const std::string part = part_in_shard(pool, address);
    const Json backend = backend_at(pool, address);
    const std::string state = backend.value("state", "removed");
    if (state == "up" && (part == "primary" || part == "in-sync")) continue;
    if (state == "joining") {
      return {.text = address + " has not passed its health checks: " +
                      config::printable(at(backend, "reason"))};
    }
    // A joining server is ejected while it loads the primary's data.
    if (state != "up" && part != "joining") {
      return {.text = fmt::format("{} is {}, and not up", address, state)};
    }
    for (const Json& shard : pool.value("shards", Json::array())) {
      if (at(shard, "name") != at(backend, "shard") ||
          !lacks_primary(admin::read_reply<admin::PoolReply>(pool).value(),
                         admin::read_reply<admin::ShardReply>(shard).value()))
        continue;
      return {.text = fmt::format("{} cannot replicate while {} does not answer; backend remove "
                                  "--force gives that primary up",
                                  address, at(shard, "primary"))};
    }
    return {.text = address + (part.empty() ? " does not replicate yet" : " is syncing"),
            .refusal = backend.value("refusal", ""),
            .is_copying = !part.empty()};
  }
  return {};
}

Outstanding ask_for_outstanding(const std::string& admin, const Json& done) {
  const auto status = poll_status(admin);
  if (!status) return {.text = admin + " does not answer"};
  if (applied_index(*status) < done.value("index", uint64_t{0})) {
    return {.text = admin + " has not applied the change"};
  }
  for (const Json& pool : status->at("pools")) {
    if (pool.at("name") == done.at("pool")) return outstanding_in(pool, done.at("awaits"));
  }
  const Json& awaits = done.at("awaits");
  if (awaits.at("in_sync").empty() && awaits.value("demoted", "").empty()) return {};
  return {.text = admin + " does not serve the pool"};
}

/// Returns the exit code. `done` is the proxy's reply to the change, with "pool", "index" and
/// "awaits". Gives up if the cluster refuses a server, or no switchover happens within a minute.
int await_shard(const std::string& admin, const Json& done, std::ostream& err) {
  using namespace std::chrono_literals;
  base::Duration timeout = 1min;
  const auto poll = [&](base::Duration waited) -> JobStatus {
    const Outstanding left = ask_for_outstanding(admin, done);
    if (left.text.empty()) return {.exit_code = kExitOk};
    if (left.is_copying) timeout = waited + 1min;
    if (left.refusal.empty() && waited < timeout) return {.progress = "waiting: " + left.text};
    return {.exit_code = kExitFailed,
            .message = "quorate: " + left.text + (left.refusal.empty() ? "" : ": ") +
                       config::printable(left.refusal) +
                       "\nthe cluster keeps trying; quorate backend list shows the progress\n"};
  };
  return await_job({.poll = poll}, err);
}

constexpr const char* kRampAction = "backend ramp";

int exit_code_of(int status) {
  switch (status) {
    case 200: return kExitOk;
    case 503: return kExitNoLeader;
    default: return kExitFailed;
  }
}

OperatorRequest as_dry_run(OperatorRequest request) {
  request.dry_run = true;
  return request;
}

/// Prints the reply as one line of JSON.
void write_line(const Json& answered, std::ostream& out) {
  out << answered.dump(-1, ' ', false, Json::error_handler_t::replace) << "\n" << std::flush;
}

/// Requests the change or its plan. Returns the exit code, and prints the reason for a failure.
int ask(const ChangeOptions& options, const OperatorRequest& body, Json& answered,
        std::ostream& out, std::ostream& err) {
  const AdminAnswer answer =
      admin_post(options.admin, "/api/v1/change", common::write_json(body), err);
  if (answer.exit_code != kExitOk) return answer.exit_code;
  if (!answer.body.is_object() || !answer.body.contains("ok")) {
    err << "quorate: " << options.admin << " answered " << answer.status << ": "
        << excerpt_of(answer) << "\n";
    return kExitFailed;
  }
  answered = answer.body;
  if (answer.status == 200 && answered.value("ok", false)) return kExitOk;
  if (options.form == OutputForm::kJson) write_line(answered, out);
  err << "quorate: " << at(answered, "text") << "\n";
  return exit_code_of(answer.status);
}

void show_plan(const Json& plan, std::ostream& out) {
  out << "plan: " << at(plan, "what") << "\n";
  for (const Json& line : plan.at("consequences")) out << "  - " << shown(line) << "\n";
}

/// Returns kExitOk unless a member is too old or does not answer. Adds the old observers to the
/// plan of `member raise-version`. Only the leader knows these proxies.
int complete_version_plan(const ChangeOptions& options, Json& plan, std::ostream& err) {
  if (options.request.action != "member raise-version") return kExitOk;
  const AdminAnswer answer = admin_get(options.admin, "/api/v1/members", err);
  int result = problem_with(answer, options.admin, err);
  if (result != kExitOk) return result;
  for (const Json& entry : answer.body.value("version_waits_for", Json::array())) {
    const std::string proxy = shown(entry);
    if (base::tells_of(proxy, base::ErrorKind::kOldObserver)) {
      plan["consequences"].push_back("cut off: " + proxy);
    } else {
      err << "quorate: the cluster version cannot rise because of " << proxy << "\n";
      result = kExitFailed;
    }
  }
  return result;
}

/// Gets the plan, shows it and asks, as far as the options need that. Completes `body`, the request
/// for the change. Returns the exit code if the command ends here.
std::optional<int> review_plan(const ChangeOptions& options, OperatorRequest& body,
                               std::istream& in, std::ostream& out, std::ostream& err) {
  const bool shows = options.request.dry_run || (options.dangerous && !options.yes);
  if (!shows && !options.moves_keys) return std::nullopt;
  Json plan;
  OperatorRequest question = as_dry_run(body);
  if (options.over) question.action = kRampAction;
  int problem = ask(options, question, plan, out, err);
  if (problem == kExitOk) problem = complete_version_plan(options, plan, err);
  if (problem != kExitOk) return problem;
  const bool hides_keys = plan.value("hides_keys", false);
  const bool counts_orphans = options.moves_keys && !plan.value("migrates", false);
  const KeysInPlan keys =
      counts_orphans ? keys_in_plan(options, as_dry_run(body), hides_keys) : KeysInPlan();
  for (const std::string& line : keys.lines) plan["consequences"].push_back(line);
  if (options.request.dry_run && options.form == OutputForm::kJson) {
    write_line(plan, out);
    return kExitOk;
  }
  const bool lacks_consent = hides_keys && keys.may_have_keys && !options.request.no_migrate;
  if (shows || lacks_consent) {
    show_plan(plan, options.request.dry_run ? out : err);
  } else if (!options.request.deletes_orphans) {
    for (const std::string& line : keys.lines) err << "warning: " << line << "\n";
  }
  if (options.request.dry_run) return kExitOk;
  if (lacks_consent) {
    err << "quorate: nothing was changed, because pool " << at(plan, "pool")
        << " has keys, and they do not move with their data; --no-migrate does it anyway\n";
    return kExitFailed;
  }
  if (hides_keys) body.no_migrate = true;
  problem = shows ? confirm(options, in, err) : kExitOk;
  return problem == kExitOk ? std::nullopt : std::optional(problem);
}

/// Waits for the slots or the servers that `done`, the reply to a change, names. Returns the exit
/// code.
int await_change(const ChangeOptions& options, const Json& done, std::ostream& err) {
  if (options.request.action == control::kRolloutAction) return await_rollout(options, done, err);
  if (done.value("lacks_new_server", false)) {
    err << "the keys migrate when the new server answers; quorate pool migration shows the "
           "progress\n";
    return kExitOk;
  }
  if (done.value("migrates", false)) {
    return await_migration(options.admin, at(done, "pool"), done.value("id", uint64_t{0}),
                           options.terminal, err);
  }
  if (done.contains("awaits")) {
    const int followed = await_shard(options.admin, done, err);
    const bool goes_on = followed == kExitOk && !done.at("awaits").value("fenced_pool", "").empty();
    return goes_on ? await_proxies(options.admin, done, err) : followed;
  }
  if (!done.contains("moves_slots_of")) return kExitOk;
  return await_moves({.admin = options.admin,
                      .pool = at(done, "moves_slots_of"),
                      .index = done.value("index", uint64_t{0}),
                      .all = options.request.action != "pool recover",
                      // The operator replaces lost servers one after the other.
                      .ends_if_one_is_down = options.request.action == "backend replace",
                      .terminal = options.terminal},
                     err);
}

void write_step(const ChangeOptions& options, const Json& answered, std::ostream& out) {
  if (options.form == OutputForm::kJson) return write_line(answered, out);
  out << at(answered, "what");
  if (answered.value("epoch", uint64_t{0}) != 0) out << ", epoch " << at(answered, "epoch");
  if (options.request.action == "pool release") {
    for (const Json& line : answered.at("consequences")) out << "\n  - " << shown(line);
  }
  out << "\n" << std::flush;
}

/// Waits until the cluster that `pool adopt` has founded has looked at the servers: until the plan
/// of the adoption stays the same. Returns the exit code. The adoption itself tells of a refusal.
int await_adoption_plan(const ChangeOptions& options, std::ostream& err) {
  using namespace std::chrono_literals;
  Json last;
  base::Duration since{};
  const auto poll = [&](base::Duration waited) -> JobStatus {
    std::ostringstream ignored;
    Json plan;
    const bool is_planned =
        ask(options, as_dry_run(options.request), plan, ignored, ignored) == kExitOk;
    if (std::exchange(last, plan) != plan) since = waited;
    const bool is_founded = !plan.contains("then");
    if (waited < 30s && (!is_founded || waited - since < (is_planned ? 1s : 5s)))
      return {.progress = "waiting for the new cluster"};
    if (is_founded) return {.exit_code = kExitOk};
    return {.exit_code = kExitNoLeader,
            .message = "quorate: the cluster is not founded yet; quorate status tells why\n"};
  };
  return await_job({.poll = poll}, err);
}

/// Returns the exit code. Sends the steps of control/changes/ramp_command.h, evenly spread over
/// `time`.
int add_in_steps(const ChangeOptions& options, base::Duration time, OperatorRequest body,
                 std::ostream& out, std::ostream& err) {
  body.action = kRampAction;
  Json answered;
  for (uint32_t step = 1; step <= control::kRampSteps; ++step) {
    if (step > 1) std::this_thread::sleep_for(time / (control::kRampSteps - 1));
    body.numbers["step"] = step;
    if (const int problem = ask(options, body, answered, out, err); problem != kExitOk)
      return problem;
    write_step(options, answered, out);
    if (step == 1) err << "if this command ends early, the share stays; the same command goes on\n";
  }
  return options.request.deletes_orphans ? delete_orphans_after(options, answered, err) : kExitOk;
}

}  // namespace

int confirm(const ChangeOptions& options, std::istream& in, std::ostream& err) {
  if (!options.interactive) {
    err << "quorate: nothing was changed; --yes does it without asking\n";
    return kExitUsage;
  }
  err << "do it? [y/N] " << std::flush;
  std::string reply;
  std::getline(in, reply);
  if (reply != "y" && reply != "yes") {
    err << "nothing was changed\n";
    return kExitFailed;
  }
  return kExitOk;
}

int run_change(const ChangeOptions& options, std::istream& in, std::ostream& out,
               std::ostream& err) {
  OperatorRequest body = options.request;
  if (options.over) body.no_migrate = true;
  if (const auto ended = review_plan(options, body, in, out, err)) return *ended;
  if (options.request.deletes_orphans) {
    if (const int problem = delete_orphans_before(options, body, err); problem != kExitOk)
      return problem;
  }
  if (options.over) return add_in_steps(options, *options.over, body, out, err);
  while (true) {
    Json answered;
    if (const int problem = ask(options, body, answered, out, err); problem != kExitOk)
      return problem;
    write_step(options, answered, out);
    const bool goes_on = answered.contains("then");
    if (goes_on && options.request.action == "pool adopt") {
      const int founded = await_adoption_plan(options, err);
      return founded == kExitOk ? run_change(options, in, out, err) : founded;
    }
    const int followed = options.wait ? await_change(options, answered, err) : kExitOk;
    if (!goes_on) {
      if (options.request.action == "backend drain" && options.wait && followed == kExitOk) {
        report_drained(options.admin, options.request.name, answered, err);
      }
      const bool drops = options.request.deletes_orphans && followed == kExitOk &&
                         !answered.value("migrates", false);
      return drops ? delete_orphans_after(options, answered, err) : followed;
    }
    if (!options.wait || followed != kExitOk) {
      err << (answered.contains("moves_slots_of") ? "when the slots have moved" : "afterwards")
          << ", run: quorate backend remove " << at(answered.at("then"), "name") << "\n";
      return followed;
    }
    body = control::parse_operator_request(answered.at("then").dump()).value_or(OperatorRequest{});
  }
}

}  // namespace quorate::cli
