// Histograms of latencies. Their buckets are fixed, so histograms can be added and subtracted.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

#include "consensus/base/time.h"

namespace quorate::link {

/// Returns 0 for a negative duration.
constexpr uint64_t whole_us(base::Duration duration) {
  return static_cast<uint64_t>(std::max<int64_t>(duration.count(), 0)) / 1000;
}

/// `Scale` defines the buckets: the number of bounds, each bound, and the bucket of a value.
template <class Scale>
struct Histogram : Scale {
  /// Records `weight` commands with this latency.
  [[gnu::always_inline]] void record(base::Duration latency, uint64_t weight = 1) {
    const uint64_t us = whole_us(latency);
    buckets[std::min(Scale::bucket_of(us), Scale::kBounds)] += weight;
    sum_us += us * weight;
  }

  uint64_t count() const {
    uint64_t sum = 0;
    for (const uint64_t bucket : buckets) sum += bucket;
    return sum;
  }
  /// Returns the latency that `share` (0 to 1) of the commands did not exceed, or 0 without
  /// commands. The result is interpolated within its bucket, as Prometheus does.
  uint64_t quantile_us(double share) const {
    double rank = share * static_cast<double>(count());
    for (size_t i = 0; i < Scale::kBounds; ++i) {
      const auto here = static_cast<double>(buckets[i]);
      if (here > 0 && rank <= here) {
        const uint64_t low = i == 0 ? 0 : Scale::bound_us(i - 1);
        const auto width = static_cast<double>(Scale::bound_us(i) - low);
        return low + static_cast<uint64_t>(width * rank / here);
      }
      rank -= here;
    }
    return buckets.back() == 0 ? 0 : Scale::bound_us(Scale::kBounds - 1);
  }

  Histogram& operator+=(const Histogram& more) {
    for (size_t i = 0; i < buckets.size(); ++i) buckets[i] += more.buckets[i];
    sum_us += more.sum_us;
    return *this;
  }
  /// Leaves what was recorded since `earlier`. No bucket falls below 0.
  Histogram& operator-=(const Histogram& earlier) {
    for (size_t i = 0; i < buckets.size(); ++i) {
      buckets[i] -= std::min(buckets[i], earlier.buckets[i]);
    }
    sum_us -= std::min(sum_us, earlier.sum_us);
    return *this;
  }

  std::array<uint64_t, Scale::kBounds + 1> buckets{};  ///< the last bucket has no upper bound
  uint64_t sum_us = 0;
};

/// Buckets that double: up to 16 µs, 32 µs, … 16.8 s, and longer.
struct DoublingScale {
  static constexpr size_t kBounds = 21;
  /// Returns the upper bound of bucket `i`, in microseconds.
  static constexpr uint64_t bound_us(size_t i) { return uint64_t{16} << i; }
  static constexpr size_t bucket_of(uint64_t us) {
    return us <= 16 ? 0 : static_cast<size_t>(std::bit_width((us - 1) >> 4));
  }
};

/// Buckets of 1 µs up to 16 µs, and then eight buckets for each doubling, up to 134 s.
struct FineScale {
  static constexpr size_t kBounds = 200;
  static constexpr uint64_t bound_us(size_t i) {
    return i < 8 ? i + 1 : (9 + i % 8) << (i / 8 - 1);
  }
  static constexpr size_t bucket_of(uint64_t us) {
    if (us <= 16) return us == 0 ? 0 : us - 1;
    const auto shift = static_cast<size_t>(std::bit_width((us - 1) >> 4));
    return 8 * shift + ((us - 1) >> shift);
  }
};

using LatencyHistogram = Histogram<DoublingScale>;
using FineHistogram = Histogram<FineScale>;

}  // namespace quorate::link
