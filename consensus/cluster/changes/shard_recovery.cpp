#include "consensus/cluster/changes/shard_recovery.h"

#include <algorithm>

#include "consensus/base/error.h"

namespace quorate::cluster {

bool is_waited_for(const Backend& server) {
  return base::tells_of(server.join_refusal.text, base::ErrorKind::kIsWaitedFor);
}

bool can_recover(const ClusterMap& map, const Pool& pool, const Shard& shard) {
  const std::vector<const Backend*> servers = servers_of(map, pool, shard);
  const auto is_left = [&](const Backend* one) {
    return !is_waited_for(*one) && !one->by_operator && !one->join_refusal.foreign.origin &&
           shard.find_managed(one->serial) != nullptr;
  };
  return std::ranges::any_of(servers, [](const Backend* one) { return is_waited_for(*one); }) &&
         std::ranges::any_of(servers, is_left);
}

}  // namespace quorate::cluster
