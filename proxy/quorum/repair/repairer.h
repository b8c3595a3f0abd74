// Repairer: sends a chosen state to the replicas that lagged. The client already has its reply. The
// repairer tries once, and leaves any remaining work to a sweep.
#pragma once

#include "proxy/quorum/operation.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

class LargeValueCopier;
class Operations;
class OwnerReader;
class ProposalSender;
class Proposer;
class CheckQueue;
class SlotOwnership;

class Repairer {
 public:
  Repairer(Operations& operations, const SlotOwnership& slots, CheckQueue& checks,
           const LargeValueCopier& copier, ProposalSender& sender, Proposer& proposer,
           OwnerReader& owner_reader);

  /// Repairs the lagging replicas, if there are any. Then finishes the operation, or lets a sweep
  /// read the key again. REQUIRES: the proposal is chosen.
  void start(Operation& operation, ReplicaMask lagging);
  /// Decides the next step after a vote has changed.
  void judge(Operation& operation);
  void on_fetch_failed(Operation& operation);

 private:
  void end(Operation& operation);

  Operations& operations_;
  const SlotOwnership& slots_;
  CheckQueue& checks_;
  const LargeValueCopier& copier_;
  ProposalSender& sender_;
  Proposer& proposer_;
  OwnerReader& owner_reader_;
};

}  // namespace quorate::quorum
