// The clocks. The proxy reads the time only here; all code that decides gets the time as an
// argument.
#pragma once

#include <uv.h>

#include <chrono>
#include <cstdint>

#include "consensus/base/time.h"

namespace quorate::common {

inline base::Instant monotonic_now() {
  return base::Instant(base::Duration(static_cast<int64_t>(uv_hrtime())));
}

inline base::WallTime wall_now() {
  return std::chrono::duration_cast<base::WallTime>(
      std::chrono::system_clock::now().time_since_epoch());
}

inline std::chrono::sys_seconds calendar_now() {
  return std::chrono::sys_seconds(std::chrono::floor<std::chrono::seconds>(wall_now()));
}

inline uint64_t unix_seconds() {
  return static_cast<uint64_t>(std::chrono::floor<std::chrono::seconds>(wall_now()).count());
}

}  // namespace quorate::common
