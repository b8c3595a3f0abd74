// Repairer: sends a chosen state to the replicas that lagged. The client already has its reply. The
// repairer tries once, and leaves any remaining work to a sweep.
#pragma once

#include "proxy/quorum/operation.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

struct RepairerDependencies {
  Operations& operations_;
  const SlotOwnership& slots_;
  CheckQueue& checks_;
  const LargeValueCopier& copier_;
  ProposalSender& sender_;
  Proposer& proposer_;
  OwnerReader& owner_reader_;
};

class Repairer : RepairerDependencies {
 public:
  explicit Repairer(const RepairerDependencies& dependencies)
      : RepairerDependencies(dependencies) {}

  /// Repairs the lagging replicas, if there are any. Then finishes the operation, or lets a sweep
  /// read the key again. REQUIRES: the proposal is chosen.
  void start(Operation& operation, ReplicaMask lagging);
  /// Decides the next step after a vote has changed.
  void judge(Operation& operation);
  void on_fetch_failed(Operation& operation);

 private:
  void end(Operation& operation);
};

}  // namespace quorate::quorum
