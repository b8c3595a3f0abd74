// WriteCounters: tells each worker's near cache of the writes that any worker has acknowledged. A
// counter is incremented when its write has ended, and before the reply leaves. See
// docs/internals/near-cache.md.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <string_view>

#include "consensus/base/limits.h"
#include "consensus/cluster/topology.h"

namespace quorate::relay {

class WriteCounters {
 public:
  using Counter = std::atomic<uint32_t>;

  static uint64_t hash_of(std::string_view key) { return std::hash<std::string_view>()(key); }

  /// All pools share these counters, because two pools may have the same servers.
  Counter& of_key(uint64_t hash) { return by_key_[hash % by_key_.size()]; }
  /// Counts the writes whose keys only the server knows, such as scripts.
  Counter& of_pool(cluster::PoolId pool) { return by_pool_[pool]; }
  /// Counts the events that end all entries, such as SWAPDB.
  Counter& generation() { return generation_; }

  /// Says that the worker counts by the lists and rules with this digest from now on.
  void adopt(uint32_t worker, uint64_t digest) {
    digests_[worker] = digest;
    ++generation_;
  }
  /// Returns true if all workers count the same keys. REQUIRES: generation() was read before.
  bool is_agreed(uint32_t workers) const {
    return std::all_of(digests_.begin(), digests_.begin() + workers,
                       [this](const auto& digest) { return digest == digests_.front(); });
  }

 private:
  Counter generation_{};
  std::array<std::atomic<uint64_t>, limits::kWorkers> digests_{};
  std::array<Counter, 65536> by_key_{};
  std::array<Counter, limits::kPools> by_pool_{};
};

}  // namespace quorate::relay
