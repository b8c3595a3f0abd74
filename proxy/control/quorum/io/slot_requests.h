// SlotRequests: turns the coordinators' slot requests (another owner or configuration for a slot,
// the end of a move, a GC watermark) into proposals to the group.
//
// A request about a slot's owner or configuration waits for a second first. Most such requests
// follow the death of a proxy, and the end of its session fulfils them all with one change.
//
// Bounds: one request and one watermark for each slot. Runs on the control loop. Called by
// QuorumController.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "proxy/control/plan/io/topology.h"
#include "proxy/control/quorum/io/slot_mover.h"
#include "proxy/relay/turn.h"

namespace quorate::control {

class SlotRequests {
 public:
  SlotRequests(const Topology& topology, SlotMover& mover) : topology_(topology), mover_(mover) {}

  void add(const std::vector<relay::PoolSlotRequest>& slot_requests, base::Instant now);
  /// Proposes the requests that have waited long enough and that the map does not fulfil yet.
  void propose_due(member::Membership& membership, base::Instant now);

 private:
  struct Waiting {
    quorum::Output::SlotRequest slot_request;
    base::Instant since{};
  };
  struct Rewritten {
    std::map<uint16_t, base::Version> watermarks;  ///< by slot
    bool is_proposing = false;
  };

  /// A failed proposal is not repeated here, because the coordinators repeat their requests.
  void propose_watermarks(member::Membership& membership);

  const Topology& topology_;
  SlotMover& mover_;
  std::map<std::pair<cluster::PoolSerial, uint16_t>, Waiting> waiting_;  ///< by pool and slot
  std::map<cluster::PoolSerial, Rewritten> rewritten_;
};

}  // namespace quorate::control
