#include "proxy/control/fleet/traffic_history.h"

#include <algorithm>

#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

struct TrafficHistory::Reply {
  int64_t step_ms;
  int64_t end_ms;
  const std::deque<size_t>& missing;
  const std::map<std::string, Pool>& pools;

  JSON_FIELDS(step_ms, end_ms, missing, pools)
};

void TrafficHistory::add(const FleetStats& fleet, base::Instant now) {
  // A late call fills several steps, so that the steps stay on the clock.
  const base::Instant end = end_.value_or(now);
  const int64_t steps = (now - end + kStep / 2) / kStep;
  end_ = end + steps * kStep;
  const auto extend = [steps](auto& series, const auto& value) {
    series.insert(series.end(), std::min(static_cast<size_t>(steps), kSteps), value);
    while (series.size() > kSteps) series.pop_front();
  };
  extend(missing_, fleet.missing.size());
  std::erase_if(pools_, [&fleet](const auto& pool) {
    return !fleet.traffic.entries.contains({Traffic::Kind::kPool, pool.first});
  });
  for (const auto* pool : fleet.traffic.all(Traffic::Kind::kPool)) {
    if (pools_.size() >= cluster::kMaxPools && !pools_.contains(pool->first.pool)) continue;
    const Stats stats = pool->second.stats();
    Pool& kept = pools_[pool->first.pool];
    extend(kept.requests, rounded_rate(stats.rate));
    extend(kept.errors, rounded_rate(stats.error_rate));
    extend(kept.p99_us, stats.p99_us);
  }
}

std::string TrafficHistory::json(base::Instant now, uint64_t now_ms) const {
  const auto age = std::chrono::floor<std::chrono::milliseconds>(now - end_.value_or(now));
  const int64_t end_ms = static_cast<int64_t>(now_ms) - age.count();
  return common::write_json(Reply{kStep.count(), end_ms, missing_, pools_}) + "\n";
}

}  // namespace quorate::control
