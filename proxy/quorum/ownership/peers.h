// Peers: this worker's observations of the other proxies: which are unreachable, and which have no
// room for large forwards. Chooses the next owner of a slot among the reachable proxies.
#pragma once

#include <cstdint>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/replica_table.h"
#include "proxy/quorum/context.h"

namespace quorate::quorum {

class Peers {
 public:
  explicit Peers(const Context& context) : context_(context) {}

  bool is_reachable(cluster::SessionId session) const;
  void mark_unreachable(cluster::SessionId session);

  /// Returns the slot's first reachable candidate other than `lost`, or 0.
  cluster::SessionId candidate_of(uint16_t slot, cluster::SessionId lost);
  /// Returns the next reachable candidate after this proxy, wrapping around, or 0.
  cluster::SessionId successor_of(uint16_t slot);

  /// Records that a forward found the connection to this proxy full.
  void mark_congested(cluster::SessionId session);
  void clear_congested(cluster::SessionId session);
  /// Returns true if a large command must wait. One command per kNoRoomDelay may probe for room.
  bool waits_for_room(cluster::SessionId to);

 private:
  struct Mark {
    cluster::SessionId session{};
    base::Instant until{};
  };

  cluster::SessionId first_candidate_except(cluster::SessionId excluded) const;

  const Context& context_;

  std::vector<Mark> unreachable_;
  std::vector<Mark> congested_;
  std::vector<cluster::SessionId> candidates_;  // a reused buffer
};

}  // namespace quorate::quorum
