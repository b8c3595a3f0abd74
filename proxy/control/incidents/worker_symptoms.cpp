#include "proxy/control/incidents/worker_symptoms.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "backends/link/error_replies.h"
#include "consensus/base/format.h"
#include "proxy/control/metrics/policy_counts.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

namespace {

/// Returns true if the code is a refusal in every kind of pool. Any other error reaches the client,
/// unless a quorum pool outvotes the server.
bool is_write_error(link::ErrorCode code) {
  using enum link::ErrorCode;
  return code == kOom || code == kReadonly || code == kMisconf || code == kNoreplicas ||
         code == kLoading;
}

/// READONLY, NOREPLICAS and LOADING are part of a failover, and the proxy retries them for a while.
/// A refused request of a quorum pool gets the same time.
constexpr uint64_t kRetriedMs = 2000;
/// Every takeover leaves slots without an owner for a moment.
constexpr uint32_t kReportsWithoutOwner = 3;
constexpr size_t kRefusalBytes = 300;

}  // namespace

std::string WriteRefusal::text() const {
  const bool is_of_writes = is_write_error(link::code_of_text(code));
  return fmt::format("answers {} with {}", is_of_writes ? "writes" : "the pool's requests",
                     code == "other" ? "an error" : code);
}

std::string damage_text(const quorum::ServerDamage& damage) {
  return fmt::format("slot {}: {}", damage.slot, damage.what);
}

void WorkerSymptoms::on_reports(const std::vector<relay::WorkerReport>& reports,
                                const relay::ServingPlan& plan, const BackendTracker& tracker,
                                uint64_t now_ms) {
  note_policy_counts(reports, plan, now_ms);
  damage_.clear();
  gc_lags_.clear();
  for (auto& [pool, unowned] : unowned_) unowned.slots = 0;
  std::map<cluster::BackendId, Counts> sums;
  for (const relay::WorkerReport& report : reports) {
    for (const relay::WorkerReport::Pool& pool : report.pools) {
      unowned_[pool.id].slots += pool.alarms.unowned_slots;
      gc_lags_[pool.id] = std::max(gc_lags_[pool.id], pool.alarms.gc_lag);
      for (const quorum::ServerDamage& one : pool.alarms.damage) {
        quorum::ServerDamage& known = damage_.try_emplace(one.backend, one).first->second;
        if (known.is_of_drill()) known = one;
      }
    }
    for (const relay::WorkerReport::Backend& backend : report.backends) {
      Counts& sum = sums[backend.id];
      for (size_t i = 0; i < sum.refusals.size(); ++i) {
        sum.refusals[i] += is_write_error(static_cast<link::ErrorCode>(i))
                               ? backend.counters.error_replies[i]
                               : backend.counters.refused_requests[i];
      }
      sum.failures += backend.counters.unavailable + backend.counters.connect_failures;
      sum.is_down = sum.is_down || backend.down;
      if (backend.down && !backend.last_refusal.empty()) sum.refusal = backend.last_refusal;
    }
  }
  for (auto& [pool, unowned] : unowned_)
    unowned.reports = unowned.slots != 0 ? unowned.reports + 1 : 0;
  std::erase_if(backends_, [&](const auto& one) { return tracker.find(one.first) == nullptr; });
  for (auto& [id, counts] : sums) {
    const BackendCondition* condition = tracker.find(id);
    if (condition == nullptr) continue;
    const relay::PoolPlan& pool = *plan.pools[condition->pool_id];
    compare(backends_[id], std::move(counts), condition->in_use,
            pool.follows_servers || pool.has_shard_replicas(), now_ms);
  }
}

void WorkerSymptoms::note_policy_counts(const std::vector<relay::WorkerReport>& reports,
                                        const relay::ServingPlan& plan, uint64_t now_ms) {
  const auto has_left = [&](const auto& one) {
    return one.first >= plan.pools.size() || plan.pools[one.first] == nullptr;
  };
  std::erase_if(decode_errors_, has_left);
  std::erase_if(caches_, has_left);
  for (const auto& pool : plan.pools) {
    if (pool == nullptr) continue;
    if (pool->has_leases() || pool->has_near_cache() || caches_.contains(pool->id))
      caches_[pool->id].on_counts(policy_counts_of(reports, pool->id), now_ms);
    if (!pool->has_codec() && !decode_errors_.contains(pool->id)) continue;
    const auto counts = policy_counts_of(reports, pool->id).decode_errors;
    for (size_t reason = 0; reason < counts.size(); ++reason) {
      DecodeErrors& errors = decode_errors_[pool->id][reason];
      if (counts[reason] > errors.count) errors.last_ms = now_ms;
      if (elapsed_ms(errors.last_ms, now_ms) > kKeptMs) errors.last_ms = 0;
      errors.count = counts[reason];
    }
  }
}

const CacheSymptoms* WorkerSymptoms::of_caches(cluster::PoolId pool) const {
  const auto found = caches_.find(pool);
  return found != caches_.end() ? &found->second : nullptr;
}

void WorkerSymptoms::compare(Backend& backend, Counts counts, bool is_in_use, bool may_fail_over,
                             uint64_t now_ms) {
  const Counts before = std::exchange(backend.counts, std::move(counts));
  const Counts& now = backend.counts;
  // What a server has answered during an outage belongs to that outage.
  if (!is_in_use || std::exchange(backend.was_out, false)) {
    backend = {.counts = now, .was_out = !is_in_use};
    return;
  }
  if (elapsed_ms(backend.writes.last_ms, now_ms) > kKeptMs) backend.writes = {};
  for (size_t i = 0; i < now.refusals.size(); ++i) {
    if (now.refusals[i] <= before.refusals[i]) continue;
    const auto code = static_cast<link::ErrorCode>(i);
    const bool may_pass = !is_write_error(code) || code == link::ErrorCode::kLoading ||
                          (may_fail_over && (code == link::ErrorCode::kReadonly ||
                                             code == link::ErrorCode::kNoreplicas));
    backend.writes.last_ms = now_ms;
    if (backend.writes.first_ms == 0) backend.writes.first_ms = now_ms;
    if (may_pass && elapsed_ms(backend.writes.first_ms, now_ms) < kRetriedMs) continue;
    backend.writes.code = link::kErrorCodeNames[i];
    backend.writes.hits_all_writes = link::is_about_server(code);
    break;
  }
  if (!now.is_down) {
    backend.connection_problem.clear();
  } else if (before.is_down && now.failures > before.failures) {
    backend.connection_problem =
        "passes its health checks, but the connections for commands fail" +
        (now.refusal.empty() ? "" : ": " + base::printable(now.refusal, kRefusalBytes));
    backend.connection_problem_ms = now_ms;
  } else if (elapsed_ms(backend.connection_problem_ms, now_ms) > kKeptMs) {
    backend.connection_problem.clear();
  }
}

const WriteRefusal* WorkerSymptoms::write_refusal(cluster::BackendId id) const {
  const auto found = backends_.find(id);
  if (found == backends_.end() || found->second.writes.code.empty()) return nullptr;
  return &found->second.writes;
}

std::optional<std::string> WorkerSymptoms::connection_problem(cluster::BackendId id) const {
  const auto found = backends_.find(id);
  if (found == backends_.end() || found->second.connection_problem.empty()) return std::nullopt;
  return found->second.connection_problem;
}

const quorum::ServerDamage* WorkerSymptoms::damage_at(cluster::BackendSerial serial) const {
  const auto found = damage_.find(serial);
  return found != damage_.end() ? &found->second : nullptr;
}

base::Duration WorkerSymptoms::gc_lag(cluster::PoolId pool) const {
  const auto found = gc_lags_.find(pool);
  return found != gc_lags_.end() ? found->second : base::Duration{};
}

uint64_t WorkerSymptoms::last_decode_error_ms(cluster::PoolId pool, size_t reason) const {
  const auto found = decode_errors_.find(pool);
  return found != decode_errors_.end() ? found->second.at(reason).last_ms : 0;
}

uint32_t WorkerSymptoms::unowned_slots(cluster::PoolId pool) const {
  const auto found = unowned_.find(pool);
  return found != unowned_.end() && found->second.reports >= kReportsWithoutOwner
             ? found->second.slots
             : 0;
}

}  // namespace quorate::control
