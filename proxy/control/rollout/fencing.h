// Decides whether the servers of a pool are fenced for a rollout. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

/// For each server that was tried: why it may still serve an older proxy, or "" if it does not.
using FenceResults = std::map<cluster::BackendSerial, std::string>;

/// Returns why an older proxy could still use the pool, or nullopt.
std::optional<std::string> fencing_problem(const cluster::ClusterMap& map,
                                           const cluster::Pool& pool, const FenceResults& results);

}  // namespace quorate::control
