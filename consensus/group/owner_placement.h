// OwnerPlacement: decides which voters own no slots of a pool because of broken links. The owner of
// the coordinator slot coordinates the transactions, so that role moves with the slots.
//
// The best voter reaches a quorum for the most slots, and then the most members. It shares the
// slots with the voters that do as well, reach the same members, and miss the fewest servers. So a
// member that reaches one owner reaches all of them. The other voters forward their commands.
//
// Invariant: the owners do not change while the links stay as they are, or while no voter reaches a
// quorum. Consistency does not depend on these decisions: the fences on the servers keep it.
// Pure.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_change.h"
#include "consensus/group/connectivity.h"

namespace quorate::group {

class OwnerPlacement {
 public:
  /// Returns a change that the leader should propose now. Every member calls it once per
  /// `interval` of the link states, so that a new leader does not begin its delays again.
  std::optional<cluster::ExcludeOwners> step(const cluster::ClusterMap& map,
                                             const Connectivity& table, base::Duration interval,
                                             base::Instant now);

 private:
  struct Plan {
    std::vector<cluster::SessionId> excluded;
    base::Instant since{};
  };

  std::map<cluster::PoolSerial, Plan> plans_;  ///< only those that differ from the map
};

}  // namespace quorate::group
