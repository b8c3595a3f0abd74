#include "proxy/control/fleet/fleet_stats.h"

#include <utility>

#include <nlohmann/json.hpp>

#include "proxy/control/fleet/slow_pools.h"

namespace quorate::control {

ProxyStats proxy_stats_of(std::string name, const Traffic& traffic) {
  ProxyStats proxy{.name = std::move(name)};
  for (const auto* pool : traffic.all(Traffic::Kind::kPool)) proxy.counts.add(pool->second);
  const Stats stats = proxy.counts.stats();
  proxy.p50_us = stats.p50_us;
  proxy.p99_us = stats.p99_us;
  proxy.counts.latency.clear();
  if (const auto slow = slow_pools(traffic); !slow.empty()) proxy.slow_pool = slow.front().pool;
  return proxy;
}

nlohmann::ordered_json json_of(const FleetStats& fleet) {
  using Json = nlohmann::ordered_json;
  Json json = {{"proxies", Json::array()}, {"missing", Json::array()}, {"pools", Json::array()}};
  for (const ProxyStats& proxy : fleet.proxies) {
    if (proxy.has_ended) continue;
    Stats stats = proxy.counts.stats();
    stats.p50_us = proxy.p50_us;
    stats.p99_us = proxy.p99_us;
    json["proxies"].push_back(
        {{"name", proxy.name},
         {"observer", proxy.is_observer},
         {"slow_pool", proxy.slow_pool.empty() ? Json() : Json(proxy.slow_pool)},
         {"clients", proxy.counts.clients},
         {"stats", json_of(stats)}});
  }
  for (const auto& [name, why] : fleet.missing)
    json["missing"].push_back({{"name", name}, {"why", why}});
  for (const auto* pool : fleet.traffic.all(Traffic::Kind::kPool)) {
    json["pools"].push_back({{"name", pool->first.pool},
                             {"clients", pool->second.clients},
                             {"stats", json_of(pool->second.stats())}});
  }
  return json;
}

}  // namespace quorate::control
