#include "proxy/drill/faults/objections.h"

#include "proxy/drill/faults/active_faults.h"

namespace quorate::drill {

std::string objection_to_share(const Fault& fault, const std::string& pool,
                               cluster::Consistency consistency) {
  if (fault.clients == 1 || !fault.proxies.empty() || !cluster::versioned(consistency)) return {};
  return "--clients has no meaning for a backend of the quorum pool " + pool +
         ": the owner of a key asks its servers for all clients together, so a server cannot "
         "fail for some of them";
}

std::string objection_to_share(const Fault& fault, const cluster::ClusterMap& map) {
  for (const auto& [serial, backend] : map.backends) {
    if (backend.state == cluster::BackendState::kRemoved) continue;
    if (!hits_backend(fault, backend.rules.address, backend.rules.zone)) continue;
    const cluster::PoolRules& pool = map.pools.at(backend.pool).rules;
    std::string why = objection_to_share(fault, pool.name, pool.consistency);
    if (!why.empty()) return why;
  }
  return {};
}

}  // namespace quorate::drill
