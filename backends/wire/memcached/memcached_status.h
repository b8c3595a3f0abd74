// The result and the limits of framing a memcached request, text or binary.
#pragma once

#include <cstdint>

#include "consensus/base/limits.h"

namespace quorate::wire {

enum class MemcachedStatus : uint8_t {
  kComplete,    ///< one request, data block included: `size` bytes
  kIncomplete,  ///< more bytes are needed; nothing is consumed
  kLarge,       ///< the frame exceeds kReadBytes: `size` bytes are parsed, the rest streams
  kAnswered,    ///< never reaches a backend: `answer` is the reply; see `swallows` and `closes`
};

struct MemcachedLimits {
  /// The largest value, in bytes. A larger value is dropped, and refused with the server's error.
  int64_t value = 1024 * static_cast<int64_t>(limits::kMiB);
};

}  // namespace quorate::wire
