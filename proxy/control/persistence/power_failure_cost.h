// What a power failure of all its servers would cost a pool. `status`, `check --online` and `init`
// print this line. Pure.
#pragma once

#include <string>
#include <vector>

#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

/// A server that has a copy of some keys.
struct Copy {
  std::string shard;
  cluster::Persistence persistence{};
};

/// Returns a sentence without a full stop, such as "a power failure would cost pool p all its keys
/// (…)".
std::string power_failure_cost(const std::string& pool, cluster::Protocol protocol,
                               cluster::Consistency mode,
                               const std::vector<cluster::PrefixRule>& rules,
                               const std::vector<Copy>& copies);

/// The same by the map's records. Of a shard, only the servers that are in sync count.
std::string power_failure_cost(const cluster::ClusterMap& map, const cluster::Pool& pool);

}  // namespace quorate::control
