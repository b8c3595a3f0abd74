// Intervals for periodic work on many backends, so that its cost does not grow with their number.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "consensus/base/time.h"

namespace quorate::base {

/// Returns `interval`, or more if `count` items need more at one item per `each`.
constexpr Duration paced(Duration interval, size_t count, Duration each) {
  return std::max(interval, each * static_cast<int64_t>(count));
}

/// Work that is due within this time is done in one turn of the loop.
inline constexpr Duration kBatchTime = std::chrono::milliseconds(20);

/// Returns the end of the batch that `time` falls in.
constexpr Instant end_of_batch(Instant time) {
  return time + (kBatchTime - time.time_since_epoch() % kBatchTime);
}

/// Returns the pause after a pass over `count` backends: 2 ms for each full hundred.
constexpr Duration pause_after_pass(size_t count) {
  return std::chrono::milliseconds(2) * static_cast<int64_t>(count / 100);
}

}  // namespace quorate::base
