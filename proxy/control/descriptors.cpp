#include "proxy/control/descriptors.h"

#include <algorithm>

#include "consensus/base/limits.h"

namespace quorate::control {

DescriptorNeed descriptors_needed(const config::Settings& settings, uint32_t workers) {
  constexpr uint64_t kUsualClients = 1024;
  const config::PoolLimits defaults;
  DescriptorNeed need;
  need.others = 64 + limits::kAdminConnections;
  for (const config::PoolSettings& pool : settings.pools) {
    const uint64_t backends = pool.backends.size();
    need.clients += pool.limits.max_clients;
    // A backend has connections for two protocol flavors, and one connection for the probe.
    need.others +=
        backends * (2ull * workers * (pool.limits.connections + pool.limits.side_connections) + 1);
    // Each line of `users` is at most one user, and "default" may be one more.
    const uint64_t users = std::ranges::count(pool.users, '\n') + 2;
    if (!pool.users.empty()) {
      need.others +=
          backends * 2 * workers *
          std::min<uint64_t>(users * pool.limits.connections, pool.limits.user_connections);
    }
    const size_t sockets = pool.listen.size() + pool.sentinel_listen.size();
    need.others += sockets * workers * 2;  // each socket, and a worker's copy of it
    const uint64_t lent =
        pool.protocol != config::Protocol::kRedis
            ? 0
            : std::min<uint64_t>(pool.limits.max_clients,
                                 backends * workers * pool.limits.pinned_connections);
    need.lent += lent;
    need.expected +=
        pool.limits.max_clients == defaults.max_clients ? kUsualClients : pool.limits.max_clients;
    if (pool.limits.pinned_connections != defaults.pinned_connections) need.expected += lent;
  }
  need.expected += need.others;
  return need;
}

}  // namespace quorate::control
