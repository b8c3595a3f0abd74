// KeyChecker: checks one key for a sweep, if BulkChecker cannot. The check is an operation of its
// own, and queues with the clients' commands. All replicas are read under the owner's term. If they
// differ, the newest state is proposed to all of them. A replica that does not answer counts as
// lacking until a later pass.
#pragma once

#include <cstdint>

#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

class LargeValueCopier;
class CopyErrorTracker;
class LockWaits;
class Operations;
class Proposer;
class Reconciler;
class OwnerRouter;
class CheckQueue;
class Servers;
class SlotOwnership;
class SweepState;
class Timers;
class Tombstones;
class Expirer;
class AcceptorRequests;
class SlotRewriter;

class KeyChecker {
 public:
  KeyChecker(const Context& context, Counters& counters, Operations& operations, Timers& timers,
             const Servers& servers, const SlotOwnership& slots, OwnerRouter& router,
             const SweepState& sweep_state, CheckQueue& checks, Tombstones& tombstones,
             const LargeValueCopier& copier, Proposer& proposer, Reconciler& reconciler,
             LockWaits& lock_waits, CopyErrorTracker& copy_errors, Expirer& expirer,
             AcceptorRequests& requests, SlotRewriter& rewriter);

  void start(Operation& operation);
  /// Decides the next step after a vote has changed.
  void judge(Operation& operation);

 private:
  /// Removes a single forged state. Its server might refuse to overwrite a false version.
  void purge_forged(const Operation& operation);
  void conclude(Operation& operation, uint8_t newest, ReplicaMask in_sync);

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

}  // namespace quorate::quorum
