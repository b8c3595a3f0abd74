// ExpiryIndex: the names of keys, ordered by the time at which they are due. A key is in the index
// at most once. A later time for a key only updates a number, so a session whose TTL is refreshed
// by every request costs no further memory.
//
// Times are milliseconds since the epoch, and are rounded up to limits::kExpiryTick.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/base/flat_map.h"

namespace quorate::quorum {

class ExpiryIndex {
 public:
  /// Returns true if the key is new in the index. Sets the time at which the key is due. `hash` is
  /// the key's XXH3. REQUIRES: the times in the index differ by less than a year.
  bool set(std::string_view key, uint64_t hash, int64_t due_ms);
  void erase(uint64_t hash) { times_.erase(hash); }

  /// Returns false if no key is due. Otherwise removes such a key, and copies its name to `key`.
  /// May also return false after a bounded amount of work; first_due_ms() tells the difference.
  bool take_due(int64_t now_ms, std::string& key);
  /// Returns the earliest time at which take_due() has work, or nullopt.
  std::optional<int64_t> first_due_ms() const;

  size_t bytes() const { return name_bytes_ + times_.bytes() + buckets_.size() * kBucketBytes; }
  /// Removes the keys that are due last, and returns their time. REQUIRES: bytes() is not 0.
  int64_t evict_latest();

 private:
  static constexpr size_t kBucketBytes = 96;

  /// In ticks, modulo 2^32.
  struct Time {
    uint32_t bucket = 0;  // other buckets may still have the name, but do not count
    uint32_t delay = 0;   // the key is due so much later than its bucket
  };
  struct Bucket {
    std::string names;  // RESP bulks
    size_t taken = 0;   // bytes
  };

  void append(int64_t tick, std::string_view key);
  /// Returns nullptr unless the key's entry belongs to the bucket of this tick.
  Time* time_in(int64_t tick, uint64_t hash);

  base::FlatMap<Time> times_;
  std::map<int64_t, Bucket> buckets_;  // by tick
  size_t name_bytes_ = 0;
};

}  // namespace quorate::quorum
