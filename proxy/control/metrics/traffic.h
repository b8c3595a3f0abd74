// Traffic: the recent commands of one proxy or of many, by pool, backend, command and key. Pure.
//
// All numbers are whole, and latencies stay histograms. So the traffic of a proxy can be added to a
// sum and taken out again exactly, and a percentile of the sum is that of all its commands.
#pragma once

#include <cmath>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "proxy/control/metrics/stats.h"

namespace quorate::control {

/// What is counted.
struct TrafficLabel {
  enum class Kind : uint8_t {
    kPool,      ///< in the last five seconds
    kBackend,   ///< `detail` is its address
    kCommand,   ///< `number` is its link::CommandClass
    kAllKeys,   ///< the uses of all keys of the pool
    kHotKey,    ///< `name` is as Top shows it; `detail` has its own bytes, unless it was cut
    kLargeKey,  ///< `number` is the size in bytes, and `detail` the command
  };

  Kind kind{};
  std::string pool{};
  std::string name{};
  std::string detail{};
  uint64_t number = 0;

  bool operator<(const TrafficLabel& other) const {
    if (kind != other.kind) return kind < other.kind;
    if (const int order = pool.compare(other.pool)) return order < 0;
    return std::tie(name, detail, number) < std::tie(other.name, other.detail, other.number);
  }
};

/// Counts per kSeconds, whatever time they were measured in.
struct TrafficCounts {
  static constexpr double kSeconds = 100'000;

  struct Bucket {
    uint8_t index = 0;  ///< of link::DoublingScale for a backend, else of link::FineScale
    uint64_t count = 0;
  };

  uint64_t proxies = 1;  ///< how many are in this sum
  uint64_t clients = 0;  ///< a gauge, only of kPool
  uint64_t commands = 0;
  uint64_t errors = 0;
  uint64_t client_errors = 0;
  uint64_t sum_us = 0;
  std::vector<Bucket> latency{};  ///< ascending; none is empty

  /// Returns the counts for what has happened within `seconds`.
  template <class Histogram>
  static TrafficCounts within(double seconds, uint64_t all, uint64_t failed, uint64_t wrong,
                              const Histogram& histogram) {
    if (seconds <= 0) return {};
    const auto factor = static_cast<uint64_t>(std::llround(kSeconds / seconds));
    TrafficCounts counts{.commands = all * factor,
                         .errors = failed * factor,
                         .client_errors = wrong * factor,
                         .sum_us = histogram.sum_us * factor};
    for (size_t i = 0; i < histogram.buckets.size(); ++i) {
      if (const uint64_t count = histogram.buckets[i] * factor)
        counts.latency.push_back({static_cast<uint8_t>(i), count});
    }
    return counts;
  }

  /// `sign` is 1, or -1 to take out what was added.
  void add(const TrafficCounts& more, int sign = 1);
  double rate() const { return static_cast<double>(commands) / kSeconds; }
  /// REQUIRES: these are not the counts of a backend.
  Stats stats() const;
};

struct Traffic {
  using Kind = TrafficLabel::Kind;
  using Entry = std::pair<const TrafficLabel, TrafficCounts>;

  std::map<TrafficLabel, TrafficCounts> entries;  ///< an idle backend has none

  /// `sign` is 1, or -1 to take out what was added.
  void add(const Traffic& more, int sign = 1);
  /// Returns a copy that has only the `count` hottest and the `count` largest keys of each pool.
  Traffic with_top_keys(size_t count) const;

  /// Returns the entries of this kind, in the order of their keys. An empty `pool` means all pools.
  std::vector<const Entry*> all(Kind kind, const std::string& pool = {}) const;
  /// Returns at most `count` different keys of kHotKey or kLargeKey, the highest first.
  std::vector<const Entry*> top_keys(Kind kind, const std::string& pool, size_t count) const;
  /// These three return zeros for what has no entry.
  TrafficCounts of(const TrafficLabel& key) const;
  Stats of_pool(const std::string& pool) const { return of({Kind::kPool, pool}).stats(); }
  Stats of_backend(const std::string& pool, const std::string& name,
                   const std::string& address) const;
};

}  // namespace quorate::control
