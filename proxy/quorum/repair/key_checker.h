// KeyChecker: checks one key for a sweep, if BulkChecker cannot. The check is an operation of its
// own, and queues with the clients' commands. All replicas are read under the owner's term. If they
// differ, the newest state is proposed to all of them. A replica that does not answer counts as
// lacking until a later pass.
#pragma once

#include <cstdint>

#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

struct KeyCheckerDependencies {
  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  Timers& timers_;
  const Servers& servers_;
  const SlotOwnership& slots_;
  OwnerRouter& router_;
  const SweepState& sweep_state_;
  CheckQueue& checks_;
  Tombstones& tombstones_;
  const LargeValueCopier& copier_;
  Proposer& proposer_;
  Reconciler& reconciler_;
  LockWaits& lock_waits_;
  CopyErrorTracker& copy_errors_;
  Expirer& expirer_;
  AcceptorRequests& requests_;
  SlotRewriter& rewriter_;
};

class KeyChecker : KeyCheckerDependencies {
 public:
  explicit KeyChecker(const KeyCheckerDependencies& dependencies)
      : KeyCheckerDependencies(dependencies) {}

  void start(Operation& operation);
  /// Decides the next step after a vote has changed.
  void judge(Operation& operation);

 private:
  /// Removes a single forged state. Its server might refuse to overwrite a false version.
  void purge_forged(const Operation& operation);
  void conclude(Operation& operation, uint8_t newest, ReplicaMask in_sync);
};

}  // namespace quorate::quorum
