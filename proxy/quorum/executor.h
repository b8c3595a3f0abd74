// Executor: runs a command on the worker that owns its slot, and chooses each next step.
//
//   start ─► OwnerReader ─► make_plan ─► Proposer ─► on_chosen ─► Repairer
//     └── cached, or blind ──►┘ ▲                        │
//                               └─ reconciled, expired ──┘
#pragma once

#include <string_view>

#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/reads/absent_keys.h"

namespace quorate::quorum {

struct ExecutorDependencies {
  const Context& context_;
  Output& output_;
  Counters& counters_;
  Operations& operations_;
  const Servers& servers_;
  SlotOwnership& slots_;
  OwnerRouter& router_;
  CopyErrorTracker& copy_errors_;
  Repairer& repairer_;
  Proposer& proposer_;
  OwnerReader& owner_reader_;
  LockWaits& lock_waits_;
  Expirer& expirer_;
  Tombstones& tombstones_;
  FormerWrites& former_writes_;
};

class Executor : ExecutorDependencies {
 public:
  explicit Executor(const ExecutorDependencies& dependencies)
      : ExecutorDependencies(dependencies) {}

  /// REQUIRES: the operation is first in its key's queue, and this worker owns the slot.
  void start(Operation& operation);
  /// Replies to a read. A quorum agrees on `meta` and `value`; the version is that of the value.
  void reply_to_read(Operation& operation, acceptor::Meta meta, std::string_view value);
  /// Plans a write on the key's cached state, and starts the plan. `read_reply` is the result of
  /// the read that the previous plan asked for.
  void make_plan(Operation& operation, std::string_view read_reply = {});

  void on_chosen(Operation& operation);
  /// Tells the verdict on a write that was in doubt (ownership/in_doubt_writes.h).
  void end_query(Operation& query);
  /// Starts again without the cached state. REQUIRES: no replica can have accepted the proposal.
  void restart(Operation& operation);
  /// Ends a proposal whose term is over. Retries the command only if it was certainly not applied.
  void give_up(Operation& operation);
  /// Withdraws a proposal that the replicas `full`, a quorum, can never accept.
  void withdraw(Operation& operation, ReplicaMask full);
  /// Routes the operation again after its term has ended, or after a read without a result.
  void reroute(Operation& operation);

 private:
  static bool is_base_cached(const Operation& operation);
  /// Runs the command on the whole state that was just chosen. A further read could differ again.
  void go_on_from_result(Operation& operation);
  /// Returns the number of the commands that a chosen write has run. Adapts how many the key's next
  /// group may have, so that slow commands neither block a server for long nor miss their
  /// deadlines.
  uint32_t adapt_group_size(const Operation& operation);
  void on_withdrawn(Operation& operation);
  /// Answers the caller if the withdrawal of its write has begun, but will not succeed.
  void abandon_withdrawal(Operation& operation);
  bool is_known_to_have_expired(const Operation& operation) const;
  bool may_be_locked(const Key& key) const;
  void read_torn_key(Operation& operation);

  AbsentKeys absent_keys_;
};

}  // namespace quorate::quorum
