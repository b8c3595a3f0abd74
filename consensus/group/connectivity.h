// Connectivity: which proxy reaches which members and backends, as far as this proxy knows now.
//
// Each member describes its own links in a LinkState, and floods it as OSPF does: a member sends
// all the link states that it has to all other members. So a proxy learns the state of a member
// that it cannot reach, as long as any path exists. A link state that nobody renews expires.
//
// The table is advice: it chooses who holds a role, and what a proxy reports about itself. No
// guarantee of consistency depends on it. A proxy of an older release sends no link state.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "consensus/raft/configuration.h"

namespace quorate::group {

/// What one proxy reaches. A link counts only if it works in both directions.
struct LinkState {
  std::vector<raft::MemberId> unreached_members;           ///< sorted
  std::vector<cluster::BackendSerial> unreached_backends;  ///< sorted; these fail its health checks
  /// What is wrong with the proxy itself, such as "its disk is full"; usually empty.
  std::string problem;

  bool reaches(raft::MemberId member) const {
    return !std::ranges::binary_search(unreached_members, member);
  }
  bool reaches(cluster::BackendSerial backend) const {
    return !std::ranges::binary_search(unreached_backends, backend);
  }
  bool operator==(const LinkState&) const = default;
};

struct Connectivity {
  /// The members whose link state is fresh, including this proxy if it is a member.
  std::map<raft::MemberId, LinkState> members;

  /// Returns nullptr if no fresh link state of `member` has arrived on any path.
  const LinkState* find(raft::MemberId member) const {
    const auto found = members.find(member);
    return found != members.end() ? &found->second : nullptr;
  }
  /// Returns false if either member reports that it does not reach the other.
  bool are_linked(raft::MemberId one, raft::MemberId other) const {
    const LinkState* first = find(one);
    const LinkState* second = find(other);
    return (first == nullptr || first->reaches(other)) &&
           (second == nullptr || second->reaches(one));
  }
  bool operator==(const Connectivity&) const = default;
};

}  // namespace quorate::group
