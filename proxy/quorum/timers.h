// Timers: the timeouts of operations. All timers of a kind have the same delay, so each kind is a
// plain queue. Only the few deadlines that a sender has shortened need a heap.
//
// A timer is never cancelled. A deadline lapses when its operation ends; any other timer lapses
// when its operation enters the next stage.
#pragma once

#include <array>
#include <cstdint>
#include <queue>

#include "consensus/base/ring_buffer.h"
#include "consensus/base/time.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/operations.h"

namespace quorate::quorum {

enum class Timer : uint8_t {
  kForwardedDeadline,
  kClientDeadline,
  kHedge,         ///< a read stops waiting for slow replicas
  kSweepTimeout,  ///< a sweep's read stops waiting for slow replicas
  kRetry,
  kCommitDelay,
  kNoRoom,  ///< a forward found the connection to the owner full, and tries again
  kEnd,
};

class Timers {
 public:
  Timers(const Context& context, Operations& operations)
      : context_(context), operations_(operations) {}

  /// REQUIRES: `delay` is the same in all calls for this kind of timer.
  void arm(Timer timer, const Operation& operation, base::Duration delay) {
    queue_of(timer).push_back({context_.now() + delay, operation.ref(), operation.step});
  }
  /// Arms kClientDeadline or kForwardedDeadline, and sets the caller's deadline.
  void arm_deadline(Timer timer, Operation& operation, base::Duration delay) {
    operation.caller.deadline = context_.now() + delay;
    arm(timer, operation, delay);
  }
  /// Sets an earlier deadline besides. It may differ in each call.
  void shorten_deadline(Operation& operation, base::Duration delay);
  /// Returns nullptr unless the shortened deadline of an operation is over, which it then forgets.
  Operation* take_overdue();
  /// Arms kRetry, unless the operation has armed it already.
  void retry_later(Operation& operation);
  /// Arms kHedge, so that a read is judged again even if no further answer arrives.
  void judge_later(Operation& operation);

  /// Calls `visit(operation)` for each timer of this kind that is due, or for `all`.
  template <class Visit>
  void run(Timer timer, Visit visit, bool all = false) {
    const bool is_deadline = timer == Timer::kForwardedDeadline || timer == Timer::kClientDeadline;
    base::RingBuffer<Entry>& queue = queue_of(timer);
    while (!queue.empty()) {
      const Entry entry = queue.front();
      Operation* operation = operations_.find(entry.operation);
      const bool is_wanted = operation != nullptr && (is_deadline || operation->step == entry.step);
      if (is_wanted && entry.at > context_.now() && !all) return;
      queue.pop_front();
      if (is_wanted) visit(*operation);
    }
  }
  base::Instant next_deadline() const;

 private:
  struct Entry {
    base::Instant at{};
    OperationRef operation;
    uint32_t step = 0;

    bool operator<(const Entry& other) const { return at > other.at; }  // the earliest is on top
  };

  base::RingBuffer<Entry>& queue_of(Timer timer) { return queues_[static_cast<size_t>(timer)]; }

  const Context& context_;
  Operations& operations_;

  std::array<base::RingBuffer<Entry>, static_cast<size_t>(Timer::kEnd)> queues_;
  std::priority_queue<Entry> shortened_;
};

}  // namespace quorate::quorum
