// Preparer: the first phase of an attempt, in which nothing is applied.
//
//   first round    locks each key that is written, and reads each other key
//   later rounds   run the plan's reads, and read again each key that the commit does not cover
//
// A read returns only a state that no other transaction has locked. If every later read finds the
// value of the first round, then all keys had these values at the end of the first round. That
// moment is the transaction's place in the order of all commands. A lock needs no second read if a
// commit follows: the commit fails if any lock was broken.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/transaction_plan.h"
#include "consensus/base/time.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/transactions/attempt.h"
#include "proxy/quorum/transactions/committer.h"
#include "proxy/quorum/transactions/steps.h"

namespace quorate::quorum {

struct PreparerDependencies {
  const Context& context_;
  Output& output_;
  const Servers& servers_;
  Steps& steps_;
  ReplyBudget& reply_budget_;
  RecordKeyTable& record_keys_;
  Committer& committer_;
  AttemptListener& listener_;
};

class Preparer : PreparerDependencies {
 public:
  explicit Preparer(const PreparerDependencies& dependencies)
      : PreparerDependencies(dependencies) {}

  /// Returns the number of the attempt. With a zero `id` it is a snapshot, which locks nothing.
  /// After `failures` earlier attempts it locks all keys, so that writers cannot starve it.
  uint64_t begin(OperationRef command, std::shared_ptr<const redis::TransactionPlan> plan,
                 const TransactionId& id, uint32_t failures);
  /// Returns false if the attempt has left this phase. Otherwise ends it, and tells no listener.
  bool cancel(uint64_t number);
  /// Returns true if the attempt has ended, but some of its steps have not.
  bool has_steps_left(uint64_t number) const { return steps_left_.contains(number); }
  void on_result(const StepResult& result);
  /// Gives up the attempts that have made no progress for too long, because they block others.
  void on_tick();

 private:
  struct Attempt {
    Prepared prepared;
    std::vector<uint32_t> keys_of_round{};  ///< by StepTag::item; empty in the first round
    std::vector<bool> is_seen_again{};      ///< by key
    size_t first_reply = 0;                 ///< of the round's reads, in Findings::replies
    size_t outstanding = 0;
    base::Duration timeout{};
    base::Instant progress_at{};
  };

  /// Returns false if the attempt has ended.
  bool take_first_state(uint64_t number, uint32_t key, std::string_view reply);
  bool take_later_state(uint64_t number, uint32_t item, std::string_view reply);
  void next_round(uint64_t number);
  void start_read(uint64_t number, redis::TransactionPlan::Task task);
  void conclude(uint64_t number);
  void give_up(uint64_t number);
  void end(uint64_t number, End end, std::string_view reply);

  std::map<uint64_t, Attempt> attempts_;
  std::map<uint64_t, size_t> steps_left_;
};

}  // namespace quorate::quorum
