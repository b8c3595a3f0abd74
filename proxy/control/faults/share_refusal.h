// The cases in which a fault cannot be limited to a share of the clients (Fault::clients).
#pragma once

#include <optional>
#include <string>

#include "consensus/cluster/cluster_map.h"
#include "proxy/control/faults/fault.h"

namespace quorate::control {

/// Returns why the fault's share of the clients has no meaning, or nullopt. `pool` is a
/// pool that has one of the fault's backends.
std::optional<std::string> refusal_for_share(const Fault& fault, const std::string& pool,
                                             cluster::Consistency consistency);

}  // namespace quorate::control
