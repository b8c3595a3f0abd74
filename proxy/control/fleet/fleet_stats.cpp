#include "proxy/control/fleet/fleet_stats.h"

#include <algorithm>
#include <utility>

namespace quorate::control {

std::vector<SlowPool> slow_pools(const Traffic& traffic) {
  std::vector<SlowPool> found;
  for (const auto* pool : traffic.all(Traffic::Kind::kPool)) {
    SlowPool slow{.pool = pool->first.pool, .p99_us = pool->second.stats().p99_us.value_or(0)};
    for (const auto* backend : traffic.all(Traffic::Kind::kBackend, slow.pool)) {
      const TrafficLabel& key = backend->first;
      const uint64_t p99_us = traffic.of_backend(key.pool, key.name, key.detail).p99_us.value_or(0);
      if (p99_us <= slow.backend_p99_us) continue;
      slow.backend = key.detail;
      slow.backend_p99_us = p99_us;
    }
    if (std::max(slow.p99_us, slow.backend_p99_us) >= kSlowP99Us) found.push_back(std::move(slow));
  }
  return found;
}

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
