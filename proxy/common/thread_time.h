// The CPU time of a thread. Unlike the clocks of clock.h, it stands still while the thread waits.
#pragma once

#include <chrono>
#include <ctime>

#include "consensus/base/time.h"

namespace quorate::common {

/// Returns the CPU time that the calling thread has used since it started.
inline base::Duration thread_time() {
  timespec used{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
  return std::chrono::seconds(used.tv_sec) + std::chrono::nanoseconds(used.tv_nsec);
}

}  // namespace quorate::common
