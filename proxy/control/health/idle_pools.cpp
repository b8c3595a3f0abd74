#include "proxy/control/health/idle_pools.h"

#include <utility>

namespace quorate::control {

void IdlePools::on_reports(const std::vector<relay::WorkerReport>& reports,
                           const relay::ServingPlan& plan, base::Instant now) {
  const auto before = std::exchange(pools_, {});
  for (const relay::WorkerReport& report : reports) {
    for (const relay::WorkerReport::Pool& pool : report.pools) {
      pools_[pool.id].count += pool.counters.commands;
      if (pool.counters.blocked != 0) pools_[pool.id].has_waiters = true;
    }
    // A rule by prefix may send the commands of one pool to the backends of another.
    for (const relay::WorkerReport::Backend& one : report.backends) {
      if (const relay::BackendPlan* backend = plan.find_backend(one.id))
        pools_[backend->pool].count += one.counters.reply_bytes + one.counters.unavailable;
    }
  }
  for (auto& [id, use] : pools_) {
    const auto known = before.find(id);
    const bool is_unchanged =
        known != before.end() && known->second.count == use.count && !known->second.has_waiters;
    use.at = is_unchanged ? known->second.at : now;
  }
}

bool IdlePools::is_idle(cluster::PoolId pool, base::Instant now) const {
  const auto found = pools_.find(pool);
  return found != pools_.end() && !found->second.has_waiters &&
         now - found->second.at >= link::kIdleAfter;
}

}  // namespace quorate::control
