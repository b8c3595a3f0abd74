#include "proxy/control/fleet/traffic_history.h"

#include <algorithm>
#include <utility>

#include <nlohmann/json.hpp>

#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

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
  using Json = nlohmann::ordered_json;
  const auto age = std::chrono::floor<std::chrono::milliseconds>(now - end_.value_or(now));
  Json body = {{"step_ms", kStep.count()},
               {"end_ms", static_cast<int64_t>(now_ms) - age.count()},
               {"missing", missing_},
               {"pools", Json::object()}};
  for (const auto& [name, points] : pools_) {
    Json requests = Json::array();
    Json errors = Json::array();
    Json p99_us = Json::array();
    for (const Point& point : points) {
      requests.push_back(rounded_rate(point.rate));
      errors.push_back(rounded_rate(point.error_rate));
      p99_us.push_back(point.p99_us ? Json(*point.p99_us) : Json());
    }
    body["pools"][name] = {{"requests", std::move(requests)},
                           {"errors", std::move(errors)},
                           {"p99_us", std::move(p99_us)}};
  }
  return body.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace quorate::control
