#include "proxy/control/health/health.h"

#include <algorithm>

namespace quorate::control {

HealthOptions health_options(const config::PoolSettings& pool, bool alone) {
  // Discovered servers are never ejected: Redis Cluster or Sentinel does their failover.
  const bool judges = alone && pool.discovery == config::Discovery::kNone;
  return {.probe_failures = judges ? pool.probe_failures : 0,
          .readmit_after = pool.readmit_after,
          .min_up = pool.min_up};
}

namespace {

/// This many failed probes follow each other quickly, to notice the end of a restart at once.
constexpr uint32_t kQuickProbes = 40;
/// A backend that is silent from the start delays readiness this long, not for busy_timeout.
constexpr base::Duration kFirstAnswerWait = std::chrono::seconds(1);

}  // namespace

void Health::set_pool(cluster::PoolId pool_id, const HealthOptions& options,
                      const std::vector<cluster::BackendId>& backends) {
  Pool& pool = pools_[pool_id];
  const std::set<cluster::BackendId> kept(backends.begin(), backends.end());
  for (const cluster::BackendId id : pool.backends) {
    if (kept.contains(id)) continue;
    backends_.erase(id);
    ejected_.erase(id);
  }
  pool.options = options;
  pool.backends = backends;
  for (const cluster::BackendId id : backends) backends_[id].pool = pool_id;
  if (options.probe_failures == 0) {
    for (const cluster::BackendId id : backends) {
      if (ejected_.erase(id) > 0) changes_.push_back({id, false, 0});
    }
  }
}

void Health::remove_pool(cluster::PoolId pool) {
  set_pool(pool, {}, {});
  pools_.erase(pool);
  std::erase_if(changes_,
                [this](const HealthChange& one) { return !backends_.contains(one.backend); });
}

bool Health::was_probed(cluster::BackendId id) const {
  const auto backend = backends_.find(id);
  return backend != backends_.end() && backend->second.probed;
}

bool Health::answers(cluster::BackendId id) const {
  const auto backend = backends_.find(id);
  return backend != backends_.end() && backend->second.answers > 0;
}

bool Health::fails(cluster::BackendId id) const {
  const auto backend = backends_.find(id);
  return backend != backends_.end() && backend->second.failures > 0;
}

bool Health::in_doubt(cluster::BackendId id) const {
  const auto found = backends_.find(id);
  if (found == backends_.end()) return false;
  const Backend& backend = found->second;
  if (backend.failures > 0) return backend.failures < kQuickProbes;
  return backend.answers == 1 && ejected_.contains(id);
}

bool Health::steady(cluster::BackendId id) const {
  const auto backend = backends_.find(id);
  if (backend == backends_.end()) return false;
  return backend->second.answers >= pools_.at(backend->second.pool).options.readmit_after;
}

void Health::on_probe(cluster::BackendId id, bool answered) {
  const auto found = backends_.find(id);
  if (found == backends_.end()) return;
  Backend& backend = found->second;
  backend.probed = true;
  if (!answered) {
    backend.answers = 0;
    consider_ejecting(id, ++backend.failures);
    return;
  }
  backend.failures = 0;
  ++backend.answers;
  if (backend.answers >= pools_[backend.pool].options.readmit_after && ejected_.erase(id) > 0) {
    changes_.push_back({id, false, 0});
  }
}

void Health::on_undecided(cluster::BackendId id, base::Duration outage) {
  const auto found = backends_.find(id);
  if (found != backends_.end() && outage >= kFirstAnswerWait) found->second.probed = true;
}

void Health::consider_ejecting(cluster::BackendId id, uint32_t failures) {
  Backend& backend = backends_[id];
  const Pool& pool = pools_[backend.pool];
  if (pool.options.probe_failures == 0 || failures / multiplier_ < pool.options.probe_failures)
    return;
  if (ejected_.contains(id)) return;
  const auto up = std::ranges::count_if(
      pool.backends, [this](cluster::BackendId other) { return !ejected_.contains(other); });
  if (static_cast<uint32_t>(up) <= pool.options.min_up) return;
  backend.answers = 0;  // readmission needs a new run of answers
  ejected_.insert(id);
  changes_.push_back({id, true, failures});
}

}  // namespace quorate::control
