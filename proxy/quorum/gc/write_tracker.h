// WriteTracker: follows each write of the owner until every replica has answered or lost it. So the
// owner knows without a scan that a complete replica is still complete.
//
// A write is everything that one operation proposes under one term. It is open until the operation
// has finished and no request for it is in flight. Then each replica has either acknowledged the
// newest version that any replica may have, or has missed the write (SweepState::note_missed). So
// if a quorum has missed nothing, every write is chosen.
#pragma once

#include <cstdint>
#include <vector>

#include "consensus/base/version.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

struct AcceptorRequest;

class WriteTracker {
 public:
  WriteTracker(const SlotOwnership& slots, SweepState& sweep_state);

  /// Opens the operation's write, unless it is open. REQUIRES: a proposal has just begun.
  void on_proposal(Operation& operation);
  /// Records a request that carries a version of this write.
  void on_sent(WriteId write) { ++writes_[write].references; }
  /// Records the answer to such a request. `answer` is nullptr if the request was lost.
  void on_answer(const AcceptorRequest& request, const acceptor::Answer* answer,
                 bool certainly_not_sent);
  void on_finished(Operation& operation);

  /// Returns the highest counter up to which the slot has no open write.
  uint64_t closed_through(uint16_t slot) const;

 private:
  struct Write {
    base::Version first;
    uint64_t newest = 0;  // the highest counter that a replica may have accepted, or 0
    uint32_t references = 0;
    WriteId older = 0;  // the neighbours among the slot's open writes
    WriteId newer = 0;
    uint16_t slot = 0;
    ReplicaMask all = 0;
    ReplicaMask accepted = 0;  // the replicas that have `newest`
  };
  struct OpenWrites {
    WriteId oldest = 0;
    WriteId newest = 0;
  };

  void release(WriteId id);

  const SlotOwnership& slots_;
  SweepState& sweep_state_;

  std::vector<Write> writes_;  // by WriteId; the first entry is unused
  std::vector<WriteId> free_;
  std::vector<OpenWrites> open_;  // by slot
};

}  // namespace quorate::quorum
