// OwnerReader: reads a key from a quorum under the owner's term. The term was installed in these
// replicas' fences before the read, so no earlier owner can still change the result. This is the
// first phase of Paxos for the key.
//
// Executor continues if the replicas agree, and Reconciler if they differ. KeyChecker judges the
// reads of a sweep.
#pragma once

#include <cstdint>

#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

struct OwnerReaderDependencies {
  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  Timers& timers_;
  AcceptorRequests& requests_;
  Servers& servers_;
  SlotOwnership& slots_;
  Proposer& proposer_;
  Reconciler& reconciler_;
  KeyChecker& checker_;
  Executor& executor_;
  LockWaits& lock_waits_;
  Evidence& evidence_;
  FormerWrites& former_writes_;
};

class OwnerReader : OwnerReaderDependencies {
 public:
  explicit OwnerReader(const OwnerReaderDependencies& dependencies)
      : OwnerReaderDependencies(dependencies) {}

  /// Reads all replicas. `preferred` is the replica to ask for the value, or -1 for any replica.
  void start(Operation& operation, int preferred = -1);
  /// Reads only the replicas `full`, and proposes their state again, even if they agree.
  /// REQUIRES: they are a quorum, and no proposal of this term can still reach them.
  void withdraw(Operation& operation, ReplicaMask full);
  void ask(Operation& operation, uint8_t replica);
  /// Returns false if no answer is outstanding, so that the read must begin again. Otherwise asks
  /// the replicas that have refused once more: the others may be frozen.
  bool ask_again(Operation& operation);
  void on_answer(Operation& operation, uint8_t replica, const acceptor::Answer* answer);
  /// Stops waiting for slow replicas.
  void on_hedge(Operation& operation);
  /// Decides the next step after a vote has changed.
  void judge(Operation& operation);

 private:
  /// Returns true if every replica is asked whether its value exists: in a sweep of a moving slot.
  static bool checks_values(const Operation& operation);
  static bool wants_value(const Operation& operation);
  void judge_for_withdrawal(Operation& operation);
  void on_torn_read(Operation& operation, uint8_t replica);
  void conclude(Operation& operation, uint8_t replica, ReplicaMask agreeing);
};

}  // namespace quorate::quorum
