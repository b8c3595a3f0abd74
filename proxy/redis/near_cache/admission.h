// Admission: decides which misses are worth a fill. A count-min sketch with conservative update
// counts the misses of each read, and is halved from time to time, as in TinyLFU. A small table has
// the backoff of the reads whose last fill was in vain. Both have a fixed size, and both may
// confuse two reads. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "consensus/base/time.h"

namespace quorate::redis {

class Admission {
 public:
  /// Returns true if the read has had `admit_after` recent misses, and is not in backoff.
  bool on_miss(uint64_t hash, uint32_t admit_after, base::Instant now);
  /// Returns the recent misses, or more.
  uint16_t misses(uint64_t hash) const;

  /// The read's entry has paid for its fill, so the next miss may fill it again.
  void on_useful(uint64_t hash, uint32_t admit_after, base::Instant now);
  /// The next fill of the read waits for 2, 4 … 64 misses, unless `admit_after` is 1.
  void on_useless(uint64_t hash, uint32_t admit_after);
  /// The reply was too large. Reading it again is so costly that the backoff always applies.
  void on_too_large(uint64_t hash);

 private:
  struct Backoff {
    uint16_t tag = 0;
    uint16_t length = 0;  ///< in misses
    uint16_t left = 0;
  };

  static std::array<size_t, 4> places_of(uint64_t hash);
  void halve_if_due(uint32_t admit_after, base::Instant now);
  void raise(uint64_t hash, uint32_t count);
  /// Returns nullptr if the read has no backoff.
  Backoff* find_backoff(uint64_t hash);
  void back_off(uint64_t hash, uint16_t length);

  // Both are empty until they are needed.
  std::vector<uint16_t> counts_;
  std::vector<Backoff> backoffs_;
  uint64_t misses_since_halving_ = 0;
  base::Instant halved_{};
};

}  // namespace quorate::redis
