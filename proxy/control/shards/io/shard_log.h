// Writes the changes of shards to this proxy's log. Called by ShardService.
#pragma once

#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

/// `before` is the map of the last call, or nullptr. The first map is history: only its refusals,
/// which still last, are logged. REQUIRES: the first map is not one that a starting member replays.
void log_shard_changes(const cluster::ClusterMap* before, const cluster::ClusterMap& map);

}  // namespace quorate::control
