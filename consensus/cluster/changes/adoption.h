// Adoption: makes a pool agree with what the marks of its foreign servers say (data_mark.h).
//
//   servers of this pool at each other's addresses   the backends exchange their addresses
//   servers of a lost cluster, or of a removed pool  the pool takes their data, and the names under
//                                                    which the ring has placed that data
//
// An adoption deletes no key of a Redis server. So it is refused for a part of the pool that has
// begun with other data.
#pragma once

#include <string>
#include <vector>

#include "consensus/base/result.h"
#include "consensus/cluster/cluster_map.h"

namespace quorate::cluster {

/// Returns the map after the adoption, or why the pool has nothing that it can adopt.
base::Result<ClusterMap, std::string> adopt_servers(const ClusterMap& map, PoolSerial pool);

/// Returns the pool's foreign servers, in ascending order.
std::vector<BackendSerial> foreign_servers(const ClusterMap& map, PoolSerial pool);

/// Returns the mark for an admitted server of a quorum pool.
DataMark quorum_mark(const ClusterMap& map, const Backend& backend);

}  // namespace quorate::cluster
