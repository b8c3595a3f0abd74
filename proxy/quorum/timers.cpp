#include "proxy/quorum/timers.h"

#include <algorithm>

#include "proxy/quorum/limits.h"

namespace quorate::quorum {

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
  base::Instant next = base::kNever;
  for (const auto& queue : queues_) {
    if (!queue.empty()) next = std::min(next, queue.front().at);
  }
  return next;
}

}  // namespace quorate::quorum
