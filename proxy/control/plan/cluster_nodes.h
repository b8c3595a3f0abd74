// The addresses of the proxies, for cluster clients and Sentinel clients.
//
// Each member records one address for each such pool in the map (FilePools). PlanBuilder collects
// these addresses for the workers. Pure.
#pragma once

#include <optional>

#include "consensus/cluster/cluster_map.h"
#include "proxy/config/settings.h"
#include "proxy/control/plan/ready_proxies.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

/// Returns the address under which other proxies list this one. Returns nullopt if the pool lists
/// no proxies, or if the clients of other proxies could not connect.
std::optional<config::Address> advertised_address(const config::ClusterSettings& cluster,
                                                  const config::PoolSettings& pool);

/// The same for the Sentinel port.
std::optional<config::Address> advertised_sentinel(const config::ClusterSettings& cluster,
                                                   const config::PoolSettings& pool);

/// A proxy that the others cannot list, such as an observer, is its own primary while it is ready.
relay::ClusterNodes cluster_nodes_of(const config::ClusterSettings& cluster,
                                     const config::PoolSettings& pool,
                                     const cluster::ClusterMap& map, const ProxyList& proxies);

}  // namespace quorate::control
