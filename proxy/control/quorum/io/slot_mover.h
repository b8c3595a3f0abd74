// SlotMover: moves slots of quorum pools to the backends where they belong. The leader proposes the
// start of a move (consensus/cluster/reconfiguration.h). The slot's owner, leader or not, proposes
// the end of the move when the keys are copied, and saved if a server with files loses the slot.
//
// Each pool has at most one proposal of each kind in progress. A failed proposal is retried until
// the map has the change. A new leader needs no handover, because the map holds all state.
//
// Runs on the control loop. Called by QuorumController and SlotRequests.
#pragma once

#include <map>

#include "consensus/cluster/reconfiguration.h"
#include "proxy/control/quorum/copied_slots.h"
#include "proxy/member/membership.h"

namespace quorate::control {

class SlotMover {
 public:
  using Answers = cluster::Reconfiguration::Answers;

  /// `moving_slots` limits the slots of one pool that move at the same time.
  void on_tick(member::Membership& membership, uint32_t moving_slots, const Answers& answers,
               base::Instant now);
  /// Records that a local coordinator has copied the slot's keys to the new replicas, while the
  /// slot was kJoint under `configuration`. A repeated call is harmless.
  void end_move(cluster::PoolSerial pool, uint16_t slot, uint32_t configuration);

 private:
  struct Copied {
    CopiedSlots slots;
    bool is_proposing = false;
    base::Instant not_before{};
  };
  struct Pool {
    bool is_proposing = false;
    bool has_moved = false;  ///< true from a proposal until the log reports the end of all moves
    base::Instant next_check{};
    base::Instant next_line{};
    cluster::Index checked_index = 0;  ///< index of the map
  };

  void begin_moves(member::Membership& membership, const cluster::ClusterMap& map,
                   const cluster::Pool& pool, uint32_t moving_slots, const Answers& answers,
                   base::Instant now);
  void end_moves(member::Membership& membership, const cluster::ClusterMap& map, base::Instant now);
  void log_progress(const cluster::ClusterMap& map, const cluster::Pool& pool, base::Instant now);

  cluster::Reconfiguration reconfiguration_;
  std::map<cluster::PoolSerial, Pool> pools_;
  std::map<cluster::PoolSerial, Copied> copied_;
};

}  // namespace quorate::control
