// Decides which proxy counts the orphaned keys of a pool in the background, and when. A count
// follows each change of the ring that moves no data. It is repeated, less and less often, until it
// is 0. Called by io/orphan_counter.h. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

/// A count in the background ends when it has found this many orphaned keys.
inline constexpr uint64_t kEnoughOrphans = 100'000;

/// Returns the first member that runs and whose file has the pool, or 0.
cluster::MemberId orphan_counter_of(const cluster::ClusterMap& map, const cluster::Pool& pool);

class OrphanSchedule {
 public:
  static constexpr base::Duration kFirstInterval = std::chrono::seconds(1);
  static constexpr base::Duration kMaxInterval = std::chrono::minutes(10);
  /// The pause after a count is at least this many times as long as the count.
  static constexpr int kPausePerCount = 10;

  /// Makes the count of a pool due at once if its ring or its servers have changed.
  void on_map(const cluster::ClusterMap& map);
  bool is_due(cluster::PoolSerial pool, base::Instant now) const;
  void on_begin(cluster::PoolSerial pool, base::Instant now);
  /// Returns false if the pool has changed since on_begin(), so that the count is worthless.
  bool is_current(cluster::PoolSerial pool) const;
  /// REQUIRES: is_current(pool).
  void on_end(cluster::PoolSerial pool, base::Instant now);

 private:
  struct Entry {
    uint64_t since = 0;
    std::vector<cluster::BackendSerial> backends{};
    bool has_begun = false;
    base::Instant began{};
    base::Instant due{};
    base::Duration interval = kFirstInterval;
  };

  std::map<cluster::PoolSerial, Entry> pools_;  ///< those that need a count, and have no migration
};

}  // namespace quorate::control
