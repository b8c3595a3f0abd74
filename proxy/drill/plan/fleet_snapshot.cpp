#include "proxy/drill/plan/fleet_snapshot.h"

#include <algorithm>
#include <set>
#include <string_view>

namespace quorate::drill {

std::optional<std::string> still_missing(const FleetSnapshot& before, const FleetSnapshot& now) {
  for (const FleetProxy& proxy : before.proxies) {
    const auto found = std::ranges::find(now.proxies, proxy.name, &FleetProxy::name);
    // Observers come and go.
    if (proxy.votes && proxy.is_reachable && (found == now.proxies.end() || !found->is_reachable)) {
      return "proxy " + proxy.name + " is unreachable";
    }
  }
  for (const FleetPool& pool : before.pools) {
    const auto found = std::ranges::find(now.pools, pool.name, &FleetPool::name);
    if (found == now.pools.end()) return "pool " + pool.name + " is not served";
    std::set<std::string_view> used;
    std::set<std::string_view> faulty;
    for (const FleetBackend& backend : pool.backends) {
      if (backend.in_use) used.insert(backend.address);
      if (backend.is_faulty) faulty.insert(backend.address);
    }
    // A step may replace a server, so only those that the pool still has must be back.
    for (const FleetBackend& backend : found->backends) {
      if (!backend.in_use && used.contains(backend.address)) {
        return backend.address + " is not in use";
      }
      if (backend.is_faulty && !faulty.contains(backend.address)) {
        return backend.address + " is named as faulty";
      }
    }
    if (pool.healthy && !found->healthy) return "pool " + pool.name + " is not healthy";
  }
  return std::nullopt;
}

}  // namespace quorate::drill
