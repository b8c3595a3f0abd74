// Steps: starts the steps of transactions (backends/redis/quorum/step.h) as operations of this
// worker. Each step ends exactly once, within the request timeout, and TwoPhaseCommit passes its
// result on.
#pragma once

#include <cstdint>
#include <string_view>

#include "backends/redis/quorum/quorum_command.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/timers.h"

namespace quorate::quorum {

using redis::Step;
using redis::TransactionId;

/// Tells the starter of a step what the result belongs to.
struct StepTag {
  uint64_t batch = 0;  ///< from Steps::next_batch(); 0: nobody waits for the result
  uint32_t item = 0;   ///< below kItems

  static constexpr uint64_t kItems = 1 << 16;
  static StepTag of(const Operation& step) {
    return {step.caller.id / kItems, static_cast<uint32_t>(step.caller.id % kItems)};
  }
};

class Steps {
 public:
  Steps(const Context& context, Operations& operations, Timers& timers)
      : context_(context), operations_(operations), timers_(timers) {}

  uint64_t next_batch() { return ++batches_; }

  void start(const redis::QuorumCommand& step, StepTag tag = {}) {
    const uint64_t id = tag.batch * StepTag::kItems + tag.item;
    timers_.arm(Timer::kClientDeadline, operations_.add(Origin::kStep, id, step),
                context_.options().request_timeout);
  }
  /// Ends the lock of a transaction that can no longer commit. If this fails, whoever meets the
  /// lock ends it.
  void unlock(std::string_view key, const TransactionId& holder) {
    start(redis::QuorumCommand::make_step({Step::Kind::kUnlock, holder}, {key}));
  }

 private:
  const Context& context_;
  Operations& operations_;
  Timers& timers_;
  uint64_t batches_ = 0;
};

}  // namespace quorate::quorum
