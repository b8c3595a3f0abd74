// LocalHealth: how slow this process is itself (Dadgar et al., "Lifeguard", section IV-A). A slow
// process misses answers that came in time, so it must accuse others less readily. The paper counts
// missed answers; a voter counts late timers, and an observer both. One long pause changes nothing.
// The class is pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "consensus/base/time.h"

namespace quorate::group {

class LocalHealth {
 public:
  /// Records that a timer has fired `delay` after its time.
  void on_delay(base::Duration delay, base::Instant now) {
    if (delay >= kLate) on_timeout(now);
  }
  /// Records a missed answer. It counts like a late timer.
  void on_timeout(base::Instant now) {
    forgotten_at_ = std::min(std::max(forgotten_at_, now) + kMemory, now + kMaxScore * kMemory);
    if (multiplier(now) == kMaxScore - 1) overloaded_until_ = now + (kMaxScore - 3) * kMemory;
  }

  /// Returns the factor for timeouts and failure counts: 1 on a quiet host, and at most 7.
  uint32_t multiplier(base::Instant now) const {
    return static_cast<uint32_t>(std::max<int64_t>((forgotten_at_ - now) / kMemory - 1, 1));
  }

  /// Returns true if the multiplier has reached its maximum, and has had no time to fall to 1.
  bool is_overloaded(base::Instant now) const { return now < overloaded_until_; }

 private:
  static constexpr base::Duration kLate = std::chrono::milliseconds(50);
  /// Each late timer adds one to a score, which falls by one in this time.
  static constexpr base::Duration kMemory = std::chrono::seconds(2);
  static constexpr uint32_t kMaxScore = 8;

  base::Instant forgotten_at_{};
  base::Instant overloaded_until_{};
};

}  // namespace quorate::group
