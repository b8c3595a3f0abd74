// Time as an argument. This file has no now() on purpose: code that makes decisions receives the
// time from its caller, so that the simulator can replay the decisions. Only */io/ reads a clock.
#pragma once

#include <chrono>
#include <cstdint>

namespace quorate::base {

using Duration = std::chrono::nanoseconds;

struct MonotonicTime {
  using duration = Duration;
  using rep = duration::rep;
  using period = duration::period;
  using time_point = std::chrono::time_point<MonotonicTime>;
  static constexpr bool is_steady = true;
};

/// A point of monotonic time; only differences mean anything.
using Instant = MonotonicTime::time_point;

/// "No deadline": later than every deadline.
inline constexpr Instant kNever = Instant::max();

/// Wall-clock time since the Unix epoch, for replies such as TIME. No decision depends on it.
using WallTime = std::chrono::microseconds;

}  // namespace quorate::base
