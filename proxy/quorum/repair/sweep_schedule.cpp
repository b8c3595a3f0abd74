#include "proxy/quorum/repair/sweep_schedule.h"

#include <chrono>
#include <utility>

#include "proxy/quorum/limits.h"

namespace quorate::quorum {

void SweepSchedule::want_pass(base::Instant at) {
  next_full_ = std::min(next_full_, at);
  wake_for_next_pass();
}

void SweepSchedule::hurry(base::Instant at) {
  next_urgent_ = std::min(next_urgent_, at);
  wake_for_next_pass();
}

void SweepSchedule::expect_slots() {
  slots_settle_at_ = context_.now() + limits::kSweepSoon;
  hurry(slots_settle_at_);
}

void SweepSchedule::expect_garbage(int64_t at_ms) {
  // The limit avoids an overflow. The pass asks again for a key that is still far away.
  constexpr int64_t kDayMs = 86'400'000;
  const std::chrono::milliseconds left(std::clamp<int64_t>(at_ms - context_.wall_ms(), 0, kDayMs));
  garbage_at_ = std::min(garbage_at_, context_.now() + left);
  // The pass should put a distant key into the expiry index before the key expires.
  const base::Duration lead = left > limits::kExpiryHorizon ? limits::kExpiryHorizon / 2 : left * 0;
  want_pass(context_.now() + std::max(left - lead, context_.options().sweep_pause));
}

base::Duration SweepSchedule::lag() const {
  return context_.now() - std::min({context_.now(), garbage_at_, garbage_of_pass_at_});
}

bool SweepSchedule::may_work() {
  const double rate = context_.options().sweep_rate;
  const std::chrono::duration<double> passed = context_.now() - budget_at_;
  budget_at_ = context_.now();
  budget_ = std::min<double>(budget_ + passed.count() * rate, 2.0 * batch_size());
  if (budget_ >= 0) return true;
  const std::chrono::duration<double> debt(-budget_ / rate);
  // The rate may be raised meanwhile.
  wake_at(context_.now() +
          std::min(std::chrono::ceil<base::Duration>(debt), limits::kSweepTimeout));
  return false;
}

uint32_t SweepSchedule::batch_size() const {
  return std::clamp(context_.options().sweep_rate / limits::kBatchesPerSecond,
                    limits::kSmallestBatch, limits::kBulkKeys);
}

base::Instant SweepSchedule::pass_at() const {
  const base::Instant at = std::min(next_urgent_, std::max(next_full_, rests_until_));
  return at >= slots_settle_at_ ? at : std::min(slots_settle_at_, at + limits::kLongestSweepDelay);
}

bool SweepSchedule::take_due_pass() {
  is_full_ = std::max(next_full_, rests_until_) <= context_.now();
  if (is_full_) {
    next_full_ = base::kNever;
    garbage_of_pass_at_ = std::exchange(garbage_at_, base::kNever);
  }
  next_urgent_ = base::kNever;
  return is_full_;
}

void SweepSchedule::end_pass(bool is_any_urgent, bool is_lacking) {
  is_resting_ = true;
  garbage_of_pass_at_ = base::kNever;
  const base::Duration length = context_.now() - began_;
  if (is_full_) {
    rests_until_ =
        context_.now() + std::min(length * limits::kSweepRest, limits::kLongestSweepPause);
  }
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
    const base::Duration shortest = context_.faults().trusts_values()
                                        ? limits::kLongestSweepPause
                                        : context_.options().sweep_pause;
    want_pass(context_.now() + std::max(length * limits::kRoutineSweepRest, shortest));
  }
  wake_for_next_pass();
}

}  // namespace quorate::quorum
