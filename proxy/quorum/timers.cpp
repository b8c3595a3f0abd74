#include "proxy/quorum/timers.h"

#include <algorithm>

#include "proxy/quorum/limits.h"

namespace quorate::quorum {

void Timers::shorten_deadline(Operation& operation, base::Duration delay) {
  operation.caller.deadline = context_.now() + delay;
  shortened_.push({operation.caller.deadline, operation.ref()});
}

Operation* Timers::take_overdue() {
  while (!shortened_.empty() && shortened_.top().at <= context_.now()) {
    Operation* operation = operations_.find(shortened_.top().operation);
    shortened_.pop();
    if (operation != nullptr) return operation;
  }
  return nullptr;
}

void Timers::retry_later(Operation& operation) {
  if (operation.is_retry_armed) return;
  operation.is_retry_armed = true;
  arm(Timer::kRetry, operation, limits::kRetryDelay);
}

void Timers::judge_later(Operation& operation) {
  ReadRound& round = operation.round();
  if (!round.is_judged_later) arm(Timer::kHedge, operation, limits::kHedgeDelay);
  round.is_judged_later = true;
}

base::Instant Timers::next_deadline() const {
  base::Instant next = shortened_.empty() ? base::kNever : shortened_.top().at;
  for (const auto& queue : queues_) {
    if (!queue.empty()) next = std::min(next, queue.front().at);
  }
  return next;
}

}  // namespace quorate::quorum
