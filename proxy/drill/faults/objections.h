// The cases in which a fault cannot be limited to a share of the clients (Fault::clients).
#pragma once

#include <string>

#include "consensus/cluster/consistency.h"
#include "proxy/drill/fault.h"

namespace quorate::drill {

/// Returns why the fault's share of the clients has no meaning, or an empty string. `pool` is a
/// pool that has one of the fault's backends. A cut has no pool, and ignores the last arguments.
inline std::string objection_to_share(const Fault& fault, const std::string& pool,
                                      cluster::Consistency consistency) {
  if (fault.clients == 1) return {};
  if (!fault.side_a.empty()) {
    return "--clients has no meaning for a cut: all clients share the connections between proxies";
  }
  if (!fault.proxies.empty() || !cluster::versioned(consistency)) return {};
  return "--clients has no meaning for a backend of the quorum pool " + pool +
         ": the owner of a key asks its servers for all clients together, so a server cannot "
         "fail for some of them";
}

}  // namespace quorate::drill
