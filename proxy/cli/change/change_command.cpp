#include "proxy/cli/change/change_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <istream>
#include <ostream>
#include <sstream>
#include <string>
#include <thread>
#include <utility>

#include "consensus/base/error.h"
#include "consensus/cluster/changes/rollout.h"
#include "proxy/admin/command_replies.h"
#include "proxy/admin/replies.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/apply/comparison.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/cli/change/await_migration.h"
#include "proxy/cli/change/await_moves.h"
#include "proxy/cli/change/await_proxies.h"
#include "proxy/cli/change/orphans_command.h"
#include "proxy/cli/table.h"
#include "proxy/common/json_fields.h"
#include "proxy/config/utf8.h"
#include "proxy/control/changes/planners.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

using admin::ChangeReply;
using control::OperatorRequest;

// Tells the operator when the server of a drained backend may be stopped.

bool shows_drained(const admin::StatusReply& status, const std::string& pool_name,
                   const std::string& name) {
  for (const admin::PoolReply& pool : status.pools) {
    if (!pool_name.empty() && pool.name != pool_name) continue;
    for (const admin::BackendReply& backend : pool.backends) {
      if ((backend.name == name || backend.address == name) && backend.drained) return true;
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
    index = status->cluster.applied;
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
void report_drained(const std::string& admin, const std::string& name, const ChangeReply& done,
                    std::ostream& err) {
  uint64_t index = 0;
  std::string absent;
  const auto poll = [&](base::Duration waited) -> JobStatus {
    const std::string use = use_of_drained(admin, done.pool, name, index, absent);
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

/// Returns nullopt if the server has no part in a shard.
std::optional<common::OpenEnum<admin::ShardRole>> part_in_shard(const admin::PoolReply& pool,
                                                                const std::string& address) {
  for (const admin::ShardReply& shard : pool.shards) {
    if (shard.primary == address) return admin::ShardRole::kPrimary;
    for (const admin::ReplicaReply& replica : shard.replicas) {
      if (replica.address == address) return common::OpenEnum<admin::ShardRole>(replica.stage.name);
    }
  }
  return std::nullopt;
}

admin::BackendReply backend_at(const admin::PoolReply& pool, const std::string& address) {
  const auto found = std::ranges::find(pool.backends, address, &admin::BackendReply::address);
  if (found == pool.backends.end()) return {.state = admin::BackendStatus::kRemoved};
  return *found;
}

/// Returns true if the shard's primary does not answer, and no replica is in sync. The map alone
/// does not show this, because min_up keeps the last server of a pool from being ejected.
bool lacks_primary(const admin::PoolReply& pool, const admin::ShardReply& shard) {
  for (const admin::ReplicaReply& replica : shard.replicas) {
    if (replica.stage == cluster::ReplicaStage::kInSync) return false;
  }
  const auto state = backend_at(pool, shard.primary).state;
  return state == admin::BackendStatus::kFailing || state == admin::BackendStatus::kEjected;
}

Outstanding outstanding_in(const admin::PoolReply& pool, const admin::Awaits& awaits) {
  using admin::ShardRole;
  if (awaits.none && pool.settings.consistency != cluster::Consistency::kNone) {
    if (!pool.none_waits_for.empty()) return {.text = config::printable(pool.none_waits_for)};
    return {.text = "the pool keeps its consistency", .refusal = "somebody has changed it back"};
  }
  if (!awaits.demoted.empty() && part_in_shard(pool, awaits.demoted) == ShardRole::kPrimary) {
    return {.text = awaits.demoted + " is still the primary"};
  }
  for (const std::string& address : awaits.in_sync) {
    const auto part = part_in_shard(pool, address);
    const admin::BackendReply backend = backend_at(pool, address);
    const bool is_up = backend.state == admin::BackendStatus::kUp;
    if (is_up && (part == ShardRole::kPrimary || part == ShardRole::kInSync)) continue;
    if (backend.state == admin::BackendStatus::kJoining) {
      return {.text = address + " has not passed its health checks: " +
                      config::printable(cell_of(backend.reason))};
    }
    // A joining server is ejected while it loads the primary's data.
    if (!is_up && part != ShardRole::kJoining) {
      return {.text = fmt::format("{} is {}, and not up", address, backend.state.name)};
    }
    for (const admin::ShardReply& shard : pool.shards) {
      if (shard.name != backend.shard || !lacks_primary(pool, shard)) continue;
      return {.text = fmt::format("{} cannot replicate while {} does not answer; backend remove "
                                  "--force gives that primary up",
                                  address, shard.primary)};
    }
    return {.text = address + (part ? " is syncing" : " does not replicate yet"),
            .refusal = backend.refusal,
            .is_copying = part.has_value()};
  }
  return {};
}

Outstanding ask_for_outstanding(const std::string& admin, const ChangeReply& done) {
  const auto status = poll_status(admin);
  if (!status) return {.text = admin + " does not answer"};
  if (status->cluster.applied < done.index.value_or(0)) {
    return {.text = admin + " has not applied the change"};
  }
  for (const admin::PoolReply& pool : status->pools) {
    if (pool.name == done.pool) return outstanding_in(pool, *done.awaits);
  }
  if (done.awaits->in_sync.empty() && done.awaits->demoted.empty() && !done.awaits->none) return {};
  return {.text = admin + " does not serve the pool"};
}

/// Returns the exit code. `done` is the proxy's reply to the change, with `awaits`.
/// Gives up if the cluster refuses a server, or after a minute in which no replica is syncing.
int await_shard(const std::string& admin, const ChangeReply& done, std::ostream& err) {
  using namespace std::chrono_literals;
  base::Duration timeout = 1min;
  const auto poll = [&](base::Duration waited) -> JobStatus {
    const Outstanding left = ask_for_outstanding(admin, done);
    if (left.text.empty()) return {.exit_code = kExitOk};
    if (left.is_copying && left.refusal.empty()) timeout = waited + 1min;
    const std::string why =
        left.text + (left.refusal.empty() ? "" : ": ") + config::printable(left.refusal);
    if (!ends_wait(left.refusal) && waited < timeout) return {.progress = "waiting: " + why};
    return {.exit_code = kExitFailed,
            .message = "quorate: " + why +
                       "\nthe cluster keeps trying; quorate backend list shows the progress\n"};
  };
  return await_job({.poll = poll}, err);
}

/// Waits until each shard that `pool recover` has changed has a primary. Returns the exit code.
int await_recovered_shards(const std::string& admin, const ChangeReply& done, std::ostream& err) {
  using namespace std::chrono_literals;
  const auto poll = [&](base::Duration waited) -> JobStatus {
    std::ostringstream ignored;
    const auto map = fetch_map(admin, ignored);
    const cluster::Pool* pool = map.ok() ? map.value().find_pool(done.pool) : nullptr;
    const auto has_primary = [](const cluster::Shard& shard) { return shard.given_up.empty(); };
    if (pool != nullptr && map.value().index >= done.index.value_or(0) &&
        std::ranges::all_of(pool->shards, has_primary)) {
      return {.exit_code = kExitOk};
    }
    if (waited < 1min) return {.progress = "waiting: a shard has no primary"};
    return {.exit_code = kExitFailed,
            .message =
                "quorate: a shard still has no primary\nthe cluster keeps trying; quorate "
                "status shows why\n"};
  };
  return await_job({.poll = poll, .first_line = 1s}, err);
}

/// Waits until the servers have saved, which may take any time. Returns the exit code.
int await_saves(const std::string& admin, const ChangeReply& done, std::ostream& err) {
  using namespace std::chrono_literals;
  base::Duration timeout = 1min;
  const auto poll = [&](base::Duration waited) -> JobStatus {
    if (const auto status = poll_status(admin)) {
      timeout = waited + 1min;
      const auto save = unfinished_save(*status, done.pool, done.index.value_or(0));
      return save ? JobStatus{.progress = "waiting: " + *save} : JobStatus{.exit_code = kExitOk};
    }
    if (waited < timeout) return {};
    return {.exit_code = kExitUnreachable, .message = "quorate: " + admin + " does not answer\n"};
  };
  return await_job({.poll = poll}, err);
}

/// Returns what the rollout of the change at `index` waits for, or nullopt if it is complete.
std::optional<std::string> pending_in_rollout(const std::string& admin, const std::string& name,
                                              uint64_t index) {
  std::ostringstream ignored;
  const auto map = fetch_map(admin, ignored);
  if (!map.ok()) return admin + " does not answer";
  if (map.value().index < index) return admin + " has not applied the change";
  const cluster::Pool* pool = map.value().find_pool(name);
  if (pool == nullptr) return "the cluster has no pool " + name;
  return cluster::rollout_waits_for(map.value(), *pool);
}

/// Waits until the rollout is complete, for a minute at most. Returns the exit code.
int await_rollout(const ChangeOptions& options, const ChangeReply& done, std::ostream& err) {
  using namespace std::chrono_literals;
  const std::string& pool = done.pool;
  const auto poll = [&](base::Duration waited) -> JobStatus {
    const auto why = pending_in_rollout(options.admin, pool, done.index.value_or(0));
    if (!why) return {.exit_code = kExitOk};
    const std::string pending = config::printable(*why);
    if (waited < 1min) return {.progress = pending};
    return {.exit_code = kExitFailed,
            .message = "quorate: the wait is over, but " + pending +
                       "\nthe cluster keeps trying; quorate pool rollout -p " + pool +
                       " waits again\n"};
  };
  return await_job({.poll = poll, .first_line = 1s}, err);
}

constexpr const char* kRampAction = "backend ramp";

OperatorRequest as_dry_run(OperatorRequest request) {
  request.dry_run = true;
  return request;
}

/// Prints the reply as one line of JSON.
void write_line(const auto& reply, std::ostream& out) {
  out << common::write_json(reply) << "\n" << std::flush;
}

void show_plan(const ChangeReply& plan, std::ostream& out) {
  out << "plan: " << plan.what << "\n";
  for (const std::string& line : plan.consequences) out << "  - " << line << "\n";
  for (const std::string& line : plan.traffic) out << "  - " << line << "\n";
}

/// Requests the change or its plan. Returns the exit code, and prints the reason for a failure.
int ask(const ChangeOptions& options, const OperatorRequest& body, ChangeReply& answered,
        std::ostream& out, std::ostream& err) {
  const AdminAnswer answer = admin_post(options.admin, "/api/v1/change", common::write_json(body));
  if (!answer.has_reply() || !common::read_json<admin::Refusal>(answer.text))
    return report_answer(answer, err);
  answered = common::read_json_loosely<ChangeReply>(answer.text);
  if (answer.status == 200 && answered.ok) return kExitOk;
  if (options.form == OutputForm::kJson) write_line(common::RawJson{answer.text}, out);
  if (options.form != OutputForm::kJson && !answered.traffic.empty())
    show_plan(answered, options.request.dry_run ? out : err);
  err << "quorate: " << cell_of(answered.text) << "\n";
  if (answer.status == 200) return kExitOk;
  return answer.status == 503 ? kExitNoLeader : kExitFailed;
}

/// Returns kExitOk unless a member is too old or does not answer. Adds the old observers to the
/// plan of `member raise-version`. Only the leader knows these proxies.
int complete_version_plan(const ChangeOptions& options, ChangeReply& plan, std::ostream& err) {
  if (options.request.action != "member raise-version") return kExitOk;
  const AdminAnswer answer = admin_get(options.admin, "/api/v1/members");
  if (!answer.is_usable()) return report_answer(answer, err);
  int result = kExitOk;
  for (const std::string& proxy : reply_in<admin::MembersReply>(answer).version_waits_for) {
    if (base::tells_of(proxy, base::ErrorKind::kOldObserver)) {
      plan.consequences.push_back("cut off: " + proxy);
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
  ChangeReply plan;
  OperatorRequest question = as_dry_run(body);
  if (options.over) question.action = kRampAction;
  int problem = ask(options, question, plan, out, err);
  if (problem == kExitOk) problem = complete_version_plan(options, plan, err);
  if (problem != kExitOk) return problem;
  const bool hides_keys = plan.hides_keys;
  const bool counts_orphans = options.moves_keys && !plan.migrates;
  const KeysInPlan keys =
      counts_orphans ? keys_in_plan(options, as_dry_run(body), hides_keys) : KeysInPlan();
  for (const std::string& line : keys.lines) plan.consequences.push_back(line);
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
    err << "quorate: nothing was changed, because pool " << plan.pool
        << " has keys, and they do not move with their data; --no-migrate does it anyway\n";
    return kExitFailed;
  }
  if (hides_keys) body.no_migrate = true;
  problem = shows ? confirm(options, in, err) : kExitOk;
  return problem == kExitOk ? std::nullopt : std::optional(problem);
}

/// Waits for the slots or the servers that `done`, the reply to a change, names. Returns the exit
/// code.
int await_change(const ChangeOptions& options, const ChangeReply& done, std::ostream& err) {
  if (options.request.action == control::kRolloutAction) return await_rollout(options, done, err);
  if (done.lacks_new_server) {
    err << "the keys migrate when the new server answers; quorate pool migration shows the "
           "progress\n";
    return kExitOk;
  }
  if (done.migrates) {
    return await_migration(options.admin, {done.pool, done.id.value_or(0)}, options.terminal, err);
  }
  if (done.awaits && done.awaits->saves) return await_saves(options.admin, done, err);
  if (done.awaits) {
    const int followed = await_shard(options.admin, done, err);
    const bool goes_on = followed == kExitOk && !done.awaits->fenced_pool.empty();
    return goes_on ? await_proxies(options.admin, done, err) : followed;
  }
  const bool recovers = options.request.action == "pool recover";
  if (done.moves_slots_of.empty())
    return recovers ? await_recovered_shards(options.admin, done, err) : kExitOk;
  return await_moves({.admin = options.admin,
                      .pool = done.moves_slots_of,
                      .index = done.index.value_or(0),
                      .all = !recovers,
                      // The operator replaces lost servers one after the other.
                      .ends_if_one_is_down = options.request.action == "backend replace",
                      .terminal = options.terminal},
                     err);
}

void write_step(const ChangeOptions& options, const ChangeReply& answered, std::ostream& out) {
  if (options.form == OutputForm::kJson) return write_line(answered, out);
  out << answered.what;
  if (answered.epoch.value_or(0) != 0) out << ", epoch " << *answered.epoch;
  if (options.request.action == "pool release") {
    for (const std::string& line : answered.consequences) out << "\n  - " << line;
  }
  out << "\n" << std::flush;
}

/// Waits until the cluster that `pool adopt` has founded has looked at the servers: until the plan
/// of the adoption stays the same. Returns the exit code. The adoption itself tells of a refusal.
int await_adoption_plan(const ChangeOptions& options, std::ostream& err) {
  using namespace std::chrono_literals;
  std::string last;
  base::Duration since{};
  const auto poll = [&](base::Duration waited) -> JobStatus {
    std::ostringstream ignored;
    ChangeReply plan;
    const bool is_planned =
        ask(options, as_dry_run(options.request), plan, ignored, ignored) == kExitOk;
    const std::string json = common::write_json(plan);
    // After a change of the leader, the new cluster takes its pools only some seconds later.
    const auto map = fetch_map(options.admin, ignored);
    const bool has_pools = map.ok() && !map.value().pools.empty();
    if (std::exchange(last, json) != json || !has_pools) since = waited;
    const bool is_founded = plan.then.text.empty();
    if (waited < 30s && (!is_founded || waited - since < (is_planned ? 1s : 5s)))
      return {.progress = "waiting for the new cluster"};
    if (is_founded) return {.exit_code = kExitOk};
    return {.exit_code = kExitNoLeader,
            .message = "quorate: the cluster is not founded yet; quorate status tells why\n"};
  };
  return await_job({.poll = poll}, err);
}

/// Returns the exit code. Sends the steps of control/changes/ramp_command.cpp, evenly spread over
/// `time`.
int add_in_steps(const ChangeOptions& options, base::Duration time, OperatorRequest body,
                 std::ostream& out, std::ostream& err) {
  body.action = kRampAction;
  ChangeReply answered;
  for (uint32_t step = 1; step <= control::kRampSteps; ++step) {
    if (step > 1) std::this_thread::sleep_for(time / (control::kRampSteps - 1));
    body.numbers["step"] = step;
    if (const int problem = ask(options, body, answered, out, err)) return problem;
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
    if (const int problem = delete_orphans_before(options, body, err)) return problem;
  }
  if (options.over) return add_in_steps(options, *options.over, body, out, err);
  while (true) {
    ChangeReply answered;
    if (const int problem = ask(options, body, answered, out, err)) return problem;
    write_step(options, answered, out);
    for (const std::string& line : answered.warnings)
      err << "warning: " << config::printable(line) << "\n";
    const bool goes_on = !answered.then.text.empty();
    if (options.yes || !options.dangerous) {
      for (const std::string& line : answered.traffic) err << "note: " << line << "\n";
    }
    if (goes_on && options.request.action == "pool adopt") {
      const int founded = await_adoption_plan(options, err);
      return founded == kExitOk ? run_change(options, in, out, err) : founded;
    }
    const int followed = options.wait ? await_change(options, answered, err) : kExitOk;
    if (!goes_on) {
      if (options.request.action == "backend drain" && options.wait && followed == kExitOk) {
        report_drained(options.admin, options.request.name, answered, err);
      }
      const bool drops =
          options.request.deletes_orphans && followed == kExitOk && !answered.migrates;
      return drops ? delete_orphans_after(options, answered, err) : followed;
    }
    body = control::parse_operator_request(answered.then.text).value_or(OperatorRequest{});
    body.skips_check = options.request.skips_check;
    body.allow_refusals = options.request.allow_refusals;
    body.is_predicted = options.request.is_predicted;
    if (!options.wait || followed != kExitOk) {
      err << (!answered.moves_slots_of.empty() ? "when the slots have moved" : "afterwards")
          << ", run: quorate backend remove " << body.name << "\n";
      return followed;
    }
  }
}

}  // namespace quorate::cli
