// A server's busy-reply-threshold: the time after which a script makes it answer -BUSY.
//
// A server that is silent for longer runs no script. So in an "all" pool without a busy_timeout,
// the probes give up a silent server after its threshold. The leader records it in the map. An
// observer needs that record in "async", too, because its login may lack CONFIG GET.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "consensus/base/text.h"

namespace quorate::redis {

/// The name of busy-reply-threshold that Redis 6 knows, too.
inline constexpr std::string_view kBusyThreshold = "lua-time-limit";
inline constexpr uint32_t kDefaultBusyThresholdMs = 5000;
/// A lower threshold counts as this one, because no -BUSY tells of other slow commands.
inline constexpr uint32_t kAdvisedBusyThresholdMs = 2500;

/// Returns the threshold to follow for the value of CONFIG GET. Returns 0 if the value is unknown,
/// turns -BUSY off, or is above the default: no server may delay its own failover.
inline uint32_t usable_busy_threshold_ms(std::string_view value) {
  const uint32_t threshold = base::parse_integer<uint32_t>(value).value_or(0);
  if (threshold == 0 || threshold > kDefaultBusyThresholdMs) return 0;
  return std::max(threshold, kAdvisedBusyThresholdMs);
}

}  // namespace quorate::redis
