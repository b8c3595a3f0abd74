// The addresses that cluster clients get for the owners of a quorum pool's slots.
//
// Each member records one address for each such pool in the map (FilePools). PlanBuilder collects
// these addresses for the workers. Pure.
#pragma once

#include <optional>

#include "consensus/cluster/cluster_map.h"
#include "proxy/config/settings.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

/// Returns the address of this proxy for the pool's cluster clients. Returns nullopt if the pool
/// does not show its owners, or if the clients of other proxies could not connect.
std::optional<config::Address> advertised_address(const config::ClusterSettings& cluster,
                                                  const config::PoolSettings& pool,
                                                  const cluster::Pool& agreed);

/// Returns nullopt if the pool does not show its owners.
std::optional<relay::ClusterNodes> cluster_nodes_of(const config::ClusterSettings& cluster,
                                                    const config::PoolSettings& pool,
                                                    const cluster::ClusterMap& map,
                                                    const cluster::Pool& agreed);

}  // namespace quorate::control
