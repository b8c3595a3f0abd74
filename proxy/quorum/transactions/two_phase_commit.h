// TwoPhaseCommit: commands of several keys, all or nothing and strictly serializable, by two-phase
// commit over the keys' own registers. Every step is an ordinary operation on one key.
//
//   client's proxy    transaction coordinator        owners of the keys
//   command ────────► KeyQueues, a record key
//                     Preparer ─── lock, read ─────► a new version of the key, with a mark
//                     Committer: the commit record
//   ◄── reply ─────── Committer ── confirm ────────► the change, without the mark
//                     Committer: release, if idle
//                     RecordKeyTable ◄──── ask ───── LockWaits: a command has met an old lock
//
// The transaction coordinator is the owner of the slot of all records (cluster::kTransactionSlot).
// Invariants (docs/internals/transactions.md tells why they hold):
//  - A transaction is committed if and only if its record is chosen. Only the term that began the
//    attempt writes the record, and only after all locks are chosen.
//  - A lock ends only by its transaction's confirm, or after the coordinator has said that the
//    transaction is over. Until then the key does not change or expire, and no command reads it.
//  - A lock is sent once, so a transaction locks a key at most once, and changes it at most once.
//  - A record is deleted or replaced only after all its locks have ended.
#pragma once

#include "consensus/base/time.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/transactions/attempt.h"
#include "proxy/quorum/transactions/committer.h"
#include "proxy/quorum/transactions/lock_waits.h"
#include "proxy/quorum/transactions/preparer.h"
#include "proxy/quorum/transactions/record_key_table.h"
#include "proxy/quorum/transactions/steps.h"
#include "proxy/quorum/transactions/transaction_coordinator.h"

namespace quorate::quorum {

class TwoPhaseCommit {
 public:
  TwoPhaseCommit(const Context& context, Output& output, Counters& counters, Operations& operations,
                 Timers& timers, const Servers& servers, const SlotOwnership& slots,
                 OwnerRouter& router);

  TransactionCoordinator& coordinator() { return coordinator_; }
  LockWaits& lock_waits() { return lock_waits_; }

  /// Returns false if the operation is a step that Executor runs now. REQUIRES: the command
  /// is_coordinated(), and this worker owns its slot.
  bool execute(Operation& operation);
  bool has_work() const { return operations_.has_step_results() || !coordinator_.is_idle(); }
  /// Returns true until every committed transaction has been confirmed and released.
  bool is_committing() const { return !committer_.is_idle(); }
  base::Problem locked_key() const { return committer_.locked_key(); }
  /// Passes on the results of steps, and begins attempts. This may start further steps.
  void advance();

  void on_time();
  base::Instant next_deadline() const { return tick_at_; }

 private:
  void keep_ticking();

  const Context& context_;
  Operations& operations_;
  Steps steps_;
  ReplyBudget reply_budget_;
  RecordKeyTable record_keys_;
  LockWaits lock_waits_;
  TransactionCoordinator coordinator_;
  Committer committer_;
  Preparer preparer_;
  base::Instant tick_at_ = base::kNever;
};

}  // namespace quorate::quorum
