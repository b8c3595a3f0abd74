// WriteCounters: tells each worker's near cache of the writes that any worker has acknowledged.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "consensus/base/limits.h"

namespace quorate::relay {

class WriteCounters {
 public:
  std::array<std::atomic<uint32_t>, 65536> by_key{};  ///< by a hash of the key
  std::array<std::atomic<uint32_t>, limits::kPools> by_pool{};
};

}  // namespace quorate::relay
