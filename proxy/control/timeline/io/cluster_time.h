// The time of the admin port's JSON: milliseconds since 1970, by the cluster's clock if there is
// one. Times of different members can then be compared.
#pragma once

#include <chrono>
#include <cstdint>

#include "proxy/common/clock.h"
#include "proxy/relay/shared/process_facts.h"

namespace quorate::control {

inline uint64_t cluster_time_ms(const relay::ProcessFacts& facts) {
  const base::WallTime offset(facts.cluster_offset_us.load(std::memory_order_relaxed));
  const base::Duration time = offset.count() != 0
                                  ? common::monotonic_now().time_since_epoch() + offset
                                  : common::wall_now();
  return static_cast<uint64_t>(std::chrono::floor<std::chrono::milliseconds>(time).count());
}

}  // namespace quorate::control
