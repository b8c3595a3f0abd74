#include "proxy/control/fleet/traffic_history.h"

#include <algorithm>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/common/json_fields.h"

namespace quorate::control {

namespace {

/// Each list has one value for each step, the oldest first.
struct HistoryReply {
  struct Pool {
    std::vector<double> requests;
    std::vector<double> errors;
    std::vector<std::optional<uint64_t>> p99_us;

    JSON_FIELDS(requests, errors, p99_us)
  };

  int64_t step_ms;
  int64_t end_ms;
  std::deque<size_t> missing;
  std::map<std::string, Pool> pools{};

  JSON_FIELDS(step_ms, end_ms, missing, pools)
};

}  // namespace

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
    extend(pools_[pool->first.pool], Point{stats.rate, stats.error_rate, stats.p99_us});
  }
}

std::string TrafficHistory::json(base::Instant now, uint64_t now_ms) const {
  const auto age = std::chrono::floor<std::chrono::milliseconds>(now - end_.value_or(now));
  HistoryReply reply{.step_ms = kStep.count(),
                     .end_ms = static_cast<int64_t>(now_ms) - age.count(),
                     .missing = missing_};
  for (const auto& [name, points] : pools_) {
    HistoryReply::Pool& pool = reply.pools[name];
    for (const Point& point : points) {
      pool.requests.push_back(rounded_rate(point.rate));
      pool.errors.push_back(rounded_rate(point.error_rate));
      pool.p99_us.push_back(point.p99_us);
    }
  }
  return common::write_json(reply) + "\n";
}

}  // namespace quorate::control
