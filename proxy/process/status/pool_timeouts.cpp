#include "proxy/process/status/pool_timeouts.h"

#include <algorithm>
#include <chrono>
#include <cstdint>

#include <nlohmann/json.hpp>

namespace quorate::process {

namespace {

/// Returns about how long the health checks take to eject a dead backend, or 0 if they never do.
int64_t ms_to_eject(const StatusPage& page, const relay::PoolPlan& pool) {
  const cluster::Pool* agreed = page.map.find_pool(pool.name);
  if (pool.follows_servers || agreed == nullptr) return 0;
  if (page.settings.cluster.grouped()) {
    const auto& rules = agreed->rules.detection;
    return rules.count == 0 ? 0 : rules.deadline_ms + int64_t{rules.count} * rules.interval_ms;
  }
  const auto own = std::ranges::find(page.settings.pools, pool.name, &config::PoolSettings::name);
  if (own == page.settings.pools.end() || own->eject_after == 0) return 0;
  return (2 * own->probe_timeout + own->eject_after * own->probe_interval) /
         std::chrono::milliseconds(1);
}

}  // namespace

void describe_timeouts(const StatusPage& page, const relay::PoolPlan& pool,
                       nlohmann::ordered_json& json) {
  const auto or_null = [](int64_t ms) {
    return ms != 0 ? nlohmann::ordered_json(ms) : nlohmann::ordered_json();
  };
  const std::chrono::milliseconds unit(1);
  json["timeouts"] = {{"busy_ms", pool.limits.busy_timeout / unit},
                      {"request_ms", or_null(pool.limits.request_timeout / unit)},
                      {"eject_ms", or_null(ms_to_eject(page, pool))}};
  if (pool.reads_from_replicas) json["reads"] = "replica";
  if (pool.reads_early) json["reads"] = "early";
  if (!pool.follows_servers) return;
  nlohmann::ordered_json primaries = nlohmann::ordered_json::array();
  for (const cluster::BackendId id : pool.nodes) {
    const auto& backend = page.plan.backends[id];
    const bool has_keys = std::ranges::find(pool.without_slots, id) == pool.without_slots.end();
    if (has_keys && backend != nullptr && !backend->is_placeholder())
      primaries.push_back(backend->label);
  }
  json["discovery"] = {{"kind", pool.by_slot ? "cluster" : "sentinel"},
                       {"primaries", std::move(primaries)}};
}

}  // namespace quorate::process
