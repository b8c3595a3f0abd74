// SentinelView: a pool as one Sentinel client sees it. The first ready proxy is the
// master, the other ready proxies are its replicas, and every proxy is a Sentinel.
#pragma once

#include <string>
#include <vector>

#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

struct SentinelView {
  std::string name;
  std::vector<relay::ClusterNode>
      proxies;  ///< this proxy is the first; each has an id and an address
  size_t primary = 0;
  std::vector<relay::ClusterNode> other_sentinels{};

  /// The master is not ready only if no proxy is.
  const relay::ClusterNode& master() const { return proxies[primary]; }
  std::vector<relay::ClusterNode> replicas() const;
};

/// Returns true if the clients of `listener` may learn of `pool`. One Sentinel has many masters, so
/// a listener answers for all pools that have its Sentinel login.
bool shares_sentinel(const PoolPlan& listener, const PoolPlan& pool);
/// REQUIRES: pool.sentinel is set.
SentinelView sentinel_view(Core& relay, const Session& session, const PoolPlan& pool);

}  // namespace quorate::redis
