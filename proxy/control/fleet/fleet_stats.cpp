#include "proxy/control/fleet/fleet_stats.h"

#include <utility>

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

admin::FleetReply reply_of(const FleetStats& fleet) {
  admin::FleetReply reply;
  for (const ProxyStats& proxy : fleet.proxies) {
    if (proxy.has_ended) continue;
    Stats stats = proxy.counts.stats();
    stats.p50_us = proxy.p50_us;
    stats.p99_us = proxy.p99_us;
    reply.proxies.push_back({.name = proxy.name,
                             .observer = proxy.is_observer,
                             .clients = proxy.counts.clients,
                             .stats = reply_of(stats)});
    if (!proxy.slow_pool.empty()) reply.proxies.back().slow_pool = proxy.slow_pool;
  }
  for (const auto& [name, why] : fleet.missing) reply.missing.push_back({name, why});
  for (const auto* pool : fleet.traffic.all(Traffic::Kind::kPool))
    reply.pools.push_back({pool->first.pool, pool->second.clients, reply_of(pool->second.stats())});
  return reply;
}

}  // namespace quorate::control
