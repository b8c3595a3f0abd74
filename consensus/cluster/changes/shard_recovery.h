// What `quorate pool recover` can do for a shard without a primary. The leader notes each server
// that it waits for (failover/election.h). The command, and the hint that names it, read the notes.
#pragma once

#include "consensus/cluster/cluster_map.h"

namespace quorate::cluster {

/// Returns true if the leader waits for the server, which does not answer.
bool is_waited_for(const Backend& server);

/// Returns true if the shard waits for a server, and another one that has had its data is up.
bool can_recover(const ClusterMap& map, const Pool& pool, const Shard& shard);

}  // namespace quorate::cluster
