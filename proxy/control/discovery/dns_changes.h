// Decides how the map follows DNS in a pool with resolve = "all". Pure;
// control/discovery/io/resolver.h does the lookups and proposes the changes.
//
// The changes are an operator's: add, drain, remove. So a new backend joins the ring only after its
// health checks, and min_up holds. All state is in the map and in the histories, so a new leader
// goes on where the last one stopped.
#pragma once

#include <optional>
#include <string>

#include "consensus/cluster/cluster_change.h"
#include "proxy/config/settings.h"
#include "proxy/control/discovery/name_history.h"

namespace quorate::control {

/// Returns the pool as the file has it, with the addresses of DNS and those that the map still has.
/// Returns nullopt until each name was tried, and while the pool would have no backend.
std::optional<cluster::DefinePool> resolved_pool(const config::PoolSettings& pool,
                                                 const config::ClusterSettings& cluster,
                                                 const NameHistories& names,
                                                 const cluster::ClusterMap& map);

struct DnsStep {
  std::optional<cluster::Change> change;  ///< the next change, if one is due and allowed
  std::string problem;                    ///< why the pool does not follow DNS, or empty
};

DnsStep next_dns_step(const config::PoolSettings& pool, const config::ClusterSettings& cluster,
                      const NameHistories& names, const cluster::ClusterMap& map);

/// Returns why an operator may not make this change to a pool that follows DNS, or nullopt.
std::optional<std::string> dns_refusal(const config::Settings& settings, const NameHistories& names,
                                       const cluster::ClusterMap& map,
                                       const cluster::Change& change);

}  // namespace quorate::control
