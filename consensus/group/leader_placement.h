// LeaderPlacement: decides when the Raft leader hands its role to a voter that can do the job
// better.
//
// The leader fails shards over, and feeds the other members. So it should reach, in this order:
// the other servers of a shard that has just lost one, the primaries, their replicas, the other
// members, and all other servers that keep copies.
//
// Invariant: the leadership moves only to a voter that is strictly better, so it does not flap
// while the links stay as they are. A server or member that nobody reaches makes nobody better.
// Pure.
#pragma once

#include <optional>
#include <string>

#include "consensus/base/time.h"
#include "consensus/group/connectivity.h"

namespace quorate::group {

class LeaderPlacement {
 public:
  struct Transfer {
    raft::MemberId target{};
    std::string reason;  ///< for the log
  };

  /// Returns the transfer that `leader` should start now. While it leads, it calls this once per
  /// `interval` of the link states.
  std::optional<Transfer> step(const cluster::ClusterMap& map,
                               const raft::Configuration& configuration, const Connectivity& table,
                               raft::MemberId leader, base::Duration interval, base::Instant now);

 private:
  base::Instant worse_since_ = base::kNever;  ///< since when a better voter exists
};

}  // namespace quorate::group
