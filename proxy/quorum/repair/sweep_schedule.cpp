#include "proxy/quorum/repair/sweep_schedule.h"

#include <chrono>

#include "proxy/quorum/limits.h"

namespace quorate::quorum {

SweepSchedule::SweepSchedule(const Context& context) : context_(context) {}

void SweepSchedule::want_pass(base::Instant at) {
  next_full_ = std::min(next_full_, std::max(at, rests_until_));
  hurry(next_full_);
}

void SweepSchedule::hurry(base::Instant at) {
  next_pass_ = std::min(next_pass_, at);
  wake_for_next_pass();
}

void SweepSchedule::expect_expiry(int64_t expires_at_ms) {
  if (expires_at_ms == 0) return;
  const auto left =
      std::chrono::milliseconds(std::max<int64_t>(0, expires_at_ms - context_.wall_ms()));
  // A later pass finds a distant expiry. The comparison uses milliseconds to avoid an overflow.
  if (left > std::chrono::ceil<std::chrono::milliseconds>(limits::kLongestSweepPause)) return;
  want_pass(context_.now() + std::max<base::Duration>(left, context_.options().sweep_pause));
}

bool SweepSchedule::take_due_pass() {
  const bool is_full = next_full_ <= context_.now();
  if (is_full) next_full_ = base::kNever;
  next_pass_ = next_full_;
  return is_full;
}

void SweepSchedule::end_pass(bool is_any_urgent, bool is_lacking) {
  is_resting_ = true;
  const base::Duration rest = (context_.now() - began_) * limits::kSweepRest;
  rests_until_ = context_.now() + std::min(rest, limits::kLongestSweepPause);
  // The pause grows while slots stay urgent.
  if (is_any_urgent) {
    pause_ = std::clamp(pause_ * 2, limits::kSweepSoon,
                        std::max(limits::kSweepSoon, context_.options().sweep_pause));
    hurry(context_.now() + pause_);
  } else {
    pause_ = {};
  }
  if (is_lacking) {
    // The pause follows the outage's length: many passes in a short outage must not delay the
    // repair.
    lacking_since_ = std::min(lacking_since_, context_.now());
    want_pass(context_.now() +
              std::clamp(context_.now() - lacking_since_, context_.options().sweep_pause,
                         std::max(limits::kLongestSweepPause, context_.options().sweep_pause)));
  } else {
    lacking_since_ = base::kNever;
    want_pass(context_.now() + limits::kLongestSweepPause);  // to find unnoticed differences
  }
  wake_for_next_pass();
}

}  // namespace quorate::quorum
