// Scheduler: starts an operation when its turn comes, and resumes it when a timer fires.
//
// The operations of a key take effect in the order of their queue. Direct reads run side by side;
// any other operation runs alone, or in a commit group with those behind it. Only the steps of
// transactions may pass others; a read that passes writes has a queue of its own.
#pragma once

#include "proxy/quorum/key_table.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"

namespace quorate::quorum {

struct SchedulerDependencies {
  Counters& counters_;
  Operations& operations_;
  Timers& timers_;
  const SlotOwnership& slots_;
  SlotHandover& handover_;
  OwnerRouter& router_;
  DirectReader& direct_reader_;
  Proposer& proposer_;
  KeyChecker& checker_;
  OwnerReader& owner_reader_;
  TwoPhaseCommit& transactions_;
  UnconfirmedTerms& terms_;
  GroupCommit& groups_;
};

class Scheduler : SchedulerDependencies {
 public:
  explicit Scheduler(const SchedulerDependencies& dependencies)
      : SchedulerDependencies(dependencies) {}

  /// Advances the queues that have changed. Called after every event.
  void run_queues();
  void on_time();
  /// Ends the operations whose deadline is over, or `all` that have one.
  void run_deadlines(bool all);

 private:
  void run_queue(Key& key);
  /// Returns true if a step has become the first in the queue.
  bool serve_waiting_steps(Key& key);
  /// Starts the key's first operation, which has waited for its turn.
  void start_first(Key& key);
  void start_exclusive(Operation& operation);
  void on_hedge(Operation& operation);
  void on_retry(Operation& operation);
  void on_deadline(Operation& operation);
  void on_proposal_deadline(Operation& operation);
};

}  // namespace quorate::quorum
