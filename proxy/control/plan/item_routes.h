// Builds the relay::ItemRoutes of a memcached pool from the map. Pure; called by PlanBuilder.
#pragma once

#include <map>
#include <memory>

#include "consensus/cluster/cluster_map.h"
#include "proxy/relay/shared/item_routes.h"

namespace quorate::control {

/// Returns nullptr unless the pool has a migration that may cut over, or has done so.
std::shared_ptr<const relay::ItemRoutes> item_routes_of(
    const cluster::ClusterMap& map, const cluster::Pool& pool,
    const std::map<cluster::BackendSerial, cluster::BackendId>& ids);

}  // namespace quorate::control
