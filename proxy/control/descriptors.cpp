#include "proxy/control/descriptors.h"

#include <algorithm>

#include "consensus/base/limits.h"

namespace quorate::control {

DescriptorNeed descriptors_needed(const config::Settings& settings, uint32_t workers) {
  DescriptorNeed need;
  need.others = 64 + limits::kAdminConnections;
  for (const config::PoolSettings& pool : settings.pools) {
    const uint64_t backends = pool.backends.size();
    need.clients += pool.limits.max_clients;
    // A backend has connections for two protocol flavors, and one connection for the probe.
    need.others +=
        backends * (2ull * workers * (pool.limits.connections + pool.limits.side_connections) + 1);
    need.others += pool.listen.size() * workers * 2;  // each socket, and a worker's copy of it
    if (pool.protocol != config::Protocol::kRedis) continue;
    need.lent += std::min<uint64_t>(pool.limits.max_clients,
                                    backends * workers * pool.limits.pinned_connections);
  }
  return need;
}

}  // namespace quorate::control
