#include "proxy/control/health/backend_tracker.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "backends/link/error_replies.h"
#include "consensus/base/error.h"
#include "consensus/base/format.h"
#include "consensus/cluster/cluster_change.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

namespace {

/// A shorter silence is a long command, or a busy machine.
constexpr uint64_t kSilenceMs = 1000;
/// The second answer on a connection is the first that names the server's process.
constexpr uint32_t kAnswersForIdentity = 2;
/// A server that still fails this long after the end of a drill's fault has a real fault.
constexpr uint64_t kAfterInjectionMs = 5000;
constexpr size_t kFailureBytes = 200;

/// A refused login also ends connections in other ways, which say less.
void note_failure(BackendCondition& condition, std::string_view failure) {
  const bool says_less = base::tells_of(failure, base::ErrorKind::kClosed) ||
                         base::tells_of(failure, base::ErrorKind::kOtherProtocol) ||
                         base::tells_of(failure, base::ErrorKind::kConnectionReset);
  if (!says_less || !is_about_login(condition.failure)) condition.failure = failure_text(failure);
}

Assignment duty_in_shard(const cluster::Pool& pool, const cluster::Shard& shard,
                         const cluster::Backend& backend) {
  if (shard.primary.backend == backend.serial) {
    return backend.state == cluster::BackendState::kJoining ? Assignment::kAwaitingAdmission
                                                            : Assignment::kServing;
  }
  if (const cluster::ShardReplica* replica = shard.find_replica(backend.serial)) {
    return replica->stage == cluster::ReplicaStage::kInSync ? Assignment::kServing
                                                            : Assignment::kResyncing;
  }
  const bool is_wanted = has_shard_replicas(pool.spec.consistency) &&
                         backend.state != cluster::BackendState::kDraining;
  return is_wanted ? Assignment::kAwaitingAdmission : Assignment::kIdle;
}

Assignment duty_of(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  const cluster::Pool& pool = map.pools.at(backend.pool);
  if (backend.state == cluster::BackendState::kEjected) return Assignment::kEjected;
  if (const cluster::Shard* shard = shard_of(map, backend)) {
    return duty_in_shard(pool, *shard, backend);
  }
  const bool is_admitted = pool.spec.is_quorum() && backend.incarnation;
  if (backend.state == cluster::BackendState::kDraining) {
    return is_admitted && holds_slots(pool, backend.serial) ? Assignment::kServing
                                                            : Assignment::kIdle;
  }
  if (backend.state == cluster::BackendState::kJoining) {
    return is_admitted ? Assignment::kResyncing : Assignment::kAwaitingAdmission;
  }
  if (backend.spec.spare && backend.stands_in_for == cluster::BackendSerial{})
    return Assignment::kSpare;
  return pool.spec.is_quorum() && !is_admitted ? Assignment::kAwaitingAdmission
                                               : Assignment::kServing;
}

bool is_refused(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  if (backend.join_refusal.foreign.origin) return true;
  const cluster::Shard* shard = shard_of(map, backend);
  if (shard == nullptr || !shard->is_new || !is_primary(map, backend)) return false;
  return std::ranges::any_of(
      servers_of(map, map.pools.at(backend.pool), *shard),
      [](const cluster::Backend* one) { return !one->join_refusal.text.empty(); });
}

/// Returns why no slot of the pool is copied, or "". A slot moves only to a complete set of
/// servers.
std::string_view blocker_of_resync(const cluster::ClusterMap& map, const cluster::Pool& pool) {
  if (std::ranges::any_of(pool.slots, [&pool](const auto& run) { return is_frozen(pool, run); })) {
    return "cannot be filled, because slots have lost their majority";
  }
  const auto is_missing = [&](const auto& one) {
    const cluster::Backend& backend = one.second;
    if (backend.pool != pool.serial || backend.state == cluster::BackendState::kRemoved)
      return false;
    const Assignment assignment = duty_of(map, backend);
    return (assignment == Assignment::kAwaitingAdmission || assignment == Assignment::kEjected) &&
           !holds_slots(pool, backend.serial);
  };
  const bool waits =
      pool.spec.is_quorum() && std::ranges::any_of(map.backends, is_missing) &&
      !std::ranges::contains(pool.slots, cluster::SlotPhase::kJoint, &cluster::SlotRun::phase);
  return waits ? "its resync waits until the missing servers are back or replaced" : "";
}

std::string drill_field(const BackendCondition& condition) {
  return condition.drill != 0 ? std::to_string(condition.drill) : std::string();
}

void add_event(EventBatch& batch, const BackendCondition& condition, EventKind kind,
               uint64_t time_ms, std::string_view words) {
  batch.events.push_back(
      {.time_ms = time_ms,
       .kind = kind,
       .level = kind == EventKind::kNoticed ? EventLevel::kWarn : EventLevel::kInfo,
       .pool = condition.pool,
       .backend = condition.address,
       .text = fmt::format("{} of {} {}", condition.address, condition.pool, words)});
}

void add_line(EventBatch& batch, const BackendCondition& condition, std::string_view event,
              uint64_t since_ms, uint64_t now_ms) {
  batch.lines.push_back(
      {EventLevel::kInfo,
       event,
       {{"pool", condition.pool},
        {"backend", condition.address},
        {"after", condition.is_in_outage ? length_word(elapsed_ms(since_ms, now_ms)) : ""},
        {"drill", drill_field(condition)}}});
}

}  // namespace

bool is_drained(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  return backend.state == cluster::BackendState::kDraining &&
         duty_of(map, backend) == Assignment::kIdle &&
         !cluster::refusal_for(map, cluster::RemoveBackend{backend.serial});
}

std::string failure_text(std::string_view failure) {
  const auto cause = base::detail_of(failure, base::ErrorKind::kCannotConnect);
  if (cause && base::tells_of(*cause, base::ErrorKind::kConnectionRefused)) failure = *cause;
  if (failure.starts_with('-')) failure.remove_prefix(1);

  const std::string text = base::printable(failure, kFailureBytes);
  return link::tells_of_refused_login(failure)
             ? base::text_of(base::ErrorKind::kLoginRefused, {text})
             : text;
}

bool is_about_login(std::string_view failure) {
  return base::tells_of(failure, base::ErrorKind::kLoginRefused);
}

bool is_mismatch(std::string_view failure) {
  return is_about_login(failure) || base::tells_of(failure, base::ErrorKind::kOtherProtocol) ||
         base::tells_of(failure, base::ErrorKind::kTlsCertificate);
}

bool BackendCondition::has_problem() const {
  if (assignment == Assignment::kIdle || in_use) return false;
  return is_in_outage || is_unusable() || !refusal.empty();
}

std::optional<std::string> BackendCondition::reason() const {
  if (is_missing()) return failure.empty() ? std::nullopt : std::optional(failure);
  if (in_use) return std::nullopt;
  if (!refusal.empty()) return refusal;
  if (is_refused) return "waits, because another server of its shard has keys";
  switch (assignment) {
    case Assignment::kEjected:
      if (by_operator) return "ejected by an operator";
      if (reach != Reachability::kAnswers) return "ejected after health checks";
      return is_checked_by_voters ? "answers the voters, but is still ejected"
                                  : "answers this proxy, but is still ejected";
    case Assignment::kAwaitingAdmission: return "waits to be admitted";
    case Assignment::kResyncing:
      return resync_blocker.empty() ? "is being filled (resync)" : std::string(resync_blocker);
    case Assignment::kSpare: return "stands by";
    case Assignment::kIdle: return "has no keys to serve";
    case Assignment::kServing: break;
  }
  return has_new_run_id ? "has restarted, and waits to be admitted" : "waits for the next check";
}

void BackendTracker::on_plan(const cluster::ClusterMap& map, const relay::ServingPlan& plan,
                             bool is_live, uint64_t now_ms, EventBatch& batch) {
  std::erase_if(entries_, [&](const auto& one) {
    return one.first >= plan.backends.size() || plan.backends[one.first] == nullptr;
  });
  for (const auto& backend : plan.backends) {
    if (backend == nullptr || backend->is_placeholder()) continue;
    const relay::PoolPlan& pool = *plan.pools[backend->pool];
    const auto [place, is_new] = entries_.try_emplace(backend->id);
    Entry& entry = place->second;
    BackendCondition& condition = entry.condition;
    const auto agreed = map.backends.find(backend->serial);
    const bool is_agreed = agreed != map.backends.end();
    const Assignment assignment = is_agreed ? duty_of(map, agreed->second) : Assignment::kServing;
    if (is_new) {
      condition.pool_id = pool.id;
      condition.pool = pool.name;
      condition.address = is_agreed ? agreed->second.spec.address : backend->label;
      condition.assignment = assignment;
      condition.since_ms = condition.checked_ms = now_ms;
    }
    condition.serial = backend->serial;
    condition.by_operator = is_agreed && agreed->second.by_operator;
    condition.is_refused = is_agreed && is_refused(map, agreed->second);
    condition.resync_blocker = assignment == Assignment::kResyncing
                                   ? blocker_of_resync(map, map.pools.at(agreed->second.pool))
                                   : "";
    entry.agreed_run_id = backend->run_id;
    entry.needs_same_process = pool.protocol == cluster::Protocol::kRedis &&
                               (pool.is_quorum() || pool.has_shard_replicas());
    if (is_new) condition.is_unchecked = !is_live && entry.needs_same_process;
    set_assignment(entry, assignment, is_live, now_ms, batch);
    settle(entry, now_ms, batch);
  }
}

void BackendTracker::set_assignment(Entry& entry, Assignment assignment, bool is_live,
                                    uint64_t now_ms, EventBatch& batch) {
  BackendCondition& condition = entry.condition;
  const Assignment before = std::exchange(condition.assignment, assignment);
  if (assignment == before) return;
  const bool is_wanted = assignment == Assignment::kEjected ||
                         assignment == Assignment::kAwaitingAdmission ||
                         assignment == Assignment::kResyncing;
  if (is_live && is_wanted &&
      (before == Assignment::kServing || assignment == Assignment::kEjected)) {
    if (entry.has_missed && condition.reach != Reachability::kFails)
      lose(entry, Reachability::kFails, batch);
    begin_outage(entry, now_ms);
  }
  entry.is_arriving = is_live && assignment == Assignment::kServing;
  if (assignment == Assignment::kIdle) condition.is_in_outage = false;
  if (!condition.is_in_outage) condition.since_ms = now_ms;
  if (assignment != Assignment::kResyncing || !is_live) return;
  add_event(batch, condition, EventKind::kFilling, now_ms, "is being filled");
  if (condition.is_in_outage)
    add_line(batch, condition, "backend resyncing", condition.since_ms, now_ms);
}

void BackendTracker::begin_outage(Entry& entry, uint64_t began_ms) {
  BackendCondition& condition = entry.condition;
  if (std::exchange(condition.is_in_outage, true)) return;
  condition.since_ms = began_ms;
  condition.drill = injected_.backends.contains(condition.address) ? injected_.drill : 0;
  entry.injected_at_ms = began_ms;
}

void BackendTracker::on_check(cluster::BackendId id, const CheckResult& check, uint64_t now_ms,
                              EventBatch& batch) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  entry.run_id = check.run_id;
  entry.condition.checked_ms = now_ms;
  entry.condition.is_checked_by_voters = check.is_of_voters;
  entry.condition.since_ms =
      std::min(entry.condition.since_ms, now_ms);  // the clock may be set back
  if (check.end == CheckResult::End::kAnswered) {
    regain(entry, now_ms, batch);
  } else {
    entry.answers = 0;
    entry.has_missed = true;
    if (entry.first_sign_ms == 0) entry.first_sign_ms = now_ms;
    note_failure(entry.condition, check.failure);
    if (check.end == CheckResult::End::kFailed || entry.lacks_connection) {
      lose(entry, Reachability::kFails, batch);
    } else if (entry.condition.reach != Reachability::kFails &&
               elapsed_ms(entry.first_sign_ms, now_ms) >= kSilenceMs) {
      lose(entry, Reachability::kSilent, batch);
    }
    if (injected_.backends.contains(entry.condition.address)) entry.injected_at_ms = now_ms;
    if (elapsed_ms(entry.injected_at_ms, now_ms) > kAfterInjectionMs) entry.condition.drill = 0;
  }
  settle(entry, now_ms, batch);
}

void BackendTracker::on_no_connection(cluster::BackendId id, std::string_view refusal,
                                      uint64_t now_ms, EventBatch& batch) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  entry.lacks_connection = true;
  if (entry.first_sign_ms == 0) entry.first_sign_ms = now_ms;
  if (!refusal.empty()) note_failure(entry.condition, refusal);
  if (!entry.has_missed) return;
  lose(entry, Reachability::kFails, batch);
  settle(entry, now_ms, batch);
}

void BackendTracker::lose(Entry& entry, Reachability reach, EventBatch& batch) {
  BackendCondition& condition = entry.condition;
  const Reachability before = std::exchange(condition.reach, reach);
  if (before == Reachability::kFails || before == Reachability::kSilent) return;
  condition.missing_since_ms = entry.first_sign_ms;
  begin_outage(entry, entry.first_sign_ms);
  add_event(batch, condition, EventKind::kNoticed, entry.first_sign_ms,
            "fails: " + condition.failure);
  batch.lines.push_back({EventLevel::kWarn,
                         "backend down",
                         {{"pool", condition.pool},
                          {"backend", condition.address},
                          {"why", condition.failure},
                          {"drill", drill_field(condition)}},
                         !is_mismatch(condition.failure)});
}

void BackendTracker::regain(Entry& entry, uint64_t now_ms, EventBatch& batch) {
  BackendCondition& condition = entry.condition;
  entry.answers = std::min(entry.answers + 1, kAnswersForIdentity);
  entry.first_sign_ms = 0;
  entry.has_missed = entry.lacks_connection = false;
  condition.failure.clear();
  const Reachability before = std::exchange(condition.reach, Reachability::kAnswers);
  if (before != Reachability::kFails && before != Reachability::kSilent) return;
  add_event(batch, condition, EventKind::kConnected, now_ms, "is connected again");
  add_line(batch, condition, "backend connected", condition.missing_since_ms, now_ms);
}

/// Derives `has_new_run_id` and `in_use`, and ends the outage.
void BackendTracker::settle(Entry& entry, uint64_t now_ms, EventBatch& batch) {
  BackendCondition& condition = entry.condition;
  condition.has_new_run_id = entry.needs_same_process && !entry.agreed_run_id.empty() &&
                             !entry.agreed_run_id.starts_with(entry.run_id);
  if (!entry.run_id.empty() || entry.answers >= kAnswersForIdentity) condition.is_unchecked = false;
  if (!std::exchange(entry.was_unusable, condition.is_unusable()))
    condition.unusable_since_ms = now_ms;
  const bool may_have_restarted =
      condition.is_in_outage && entry.needs_same_process && entry.answers < kAnswersForIdentity;
  const bool is_fit =
      !condition.is_unusable() && condition.reach != Reachability::kSilent && !may_have_restarted;
  condition.in_use = is_fit && condition.assignment == Assignment::kServing;
  const bool is_back = is_fit && (condition.assignment == Assignment::kSpare ||
                                  condition.assignment == Assignment::kIdle);
  if (condition.in_use && std::exchange(entry.is_arriving, false) && !condition.is_in_outage) {
    add_event(batch, condition, EventKind::kInUse, now_ms, "is in use");
    add_line(batch, condition, "backend in use", condition.since_ms, now_ms);
  }
  if (!condition.is_in_outage || !(condition.in_use || is_back)) return;
  if (condition.in_use) {
    add_event(batch, condition, EventKind::kInUse, now_ms,
              "is in use again, after " +
                  base::format_duration_ms(elapsed_ms(condition.since_ms, now_ms)));
    add_line(batch, condition, "backend in use", condition.since_ms, now_ms);
  }
  condition.is_in_outage = false;
  condition.since_ms = now_ms;
  condition.drill = 0;
}

void BackendTracker::set_refusal(cluster::BackendId id, std::string refusal) {
  const auto found = entries_.find(id);
  if (found != entries_.end()) found->second.condition.refusal = std::move(refusal);
}

const BackendCondition* BackendTracker::find(cluster::BackendId id) const {
  const auto found = entries_.find(id);
  return found != entries_.end() ? &found->second.condition : nullptr;
}

std::set<cluster::BackendSerial> BackendTracker::failing() const {
  std::set<cluster::BackendSerial> serials;
  for (const auto& [id, entry] : entries_) {
    if (entry.condition.reach == Reachability::kFails) serials.insert(entry.condition.serial);
  }
  return serials;
}

bool BackendTracker::is_healthy(cluster::PoolId pool) const {
  return std::ranges::all_of(entries_, [pool](const auto& one) {
    const BackendCondition& condition = one.second.condition;
    return condition.pool_id != pool || condition.in_use ||
           condition.assignment == Assignment::kIdle ||
           (condition.assignment == Assignment::kSpare && !condition.has_problem());
  });
}

}  // namespace quorate::control
