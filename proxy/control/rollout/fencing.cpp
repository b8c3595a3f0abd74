#include "proxy/control/rollout/fencing.h"

#include <algorithm>

#include "proxy/control/mutation.h"

namespace quorate::control {

std::optional<std::string> fencing_problem(const cluster::ClusterMap& map,
                                           const cluster::Pool& pool, const FenceResults& results) {
  const auto is_open = [&](cluster::BackendSerial serial) {
    const auto result = results.find(serial);
    return serial != cluster::BackendSerial{} &&
           (result == results.end() || !result->second.empty());
  };
  // A proxy needs a majority of a slot's replicas. A faulty server may only claim to be fenced.
  const int faulty =
      trusts_servers(pool.spec.consistency) || mutated(ControlMutation::kTrustFaultyServer) ? 0 : 1;
  const auto is_in_open_majority = [&](cluster::BackendSerial serial) {
    return std::ranges::any_of(pool.replica_sets, [&](const cluster::SlotReplicas& set) {
      return set.contains(serial) &&
             std::ranges::count_if(set.all(), is_open, &cluster::SlotReplicas::Place::backend) +
                     faulty >
                 set.count / 2;
    });
  };
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool != pool.serial || backend.state == cluster::BackendState::kRemoved ||
        !is_open(serial) || (pool.spec.is_quorum() && !is_in_open_majority(serial))) {
      continue;
    }
    return results.contains(serial) ? results.at(serial) : backend.spec.address + " is not ready";
  }
  return std::nullopt;
}

}  // namespace quorate::control
