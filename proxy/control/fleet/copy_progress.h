// How far the keys of moving slots are copied. One pass copies the keys of all slots in the order
// of the servers' hash tables, so the map shows nothing until the pass ends. Only the owner of a
// slot knows more, and it tells the other members each second. Pure; called by io/fleet_monitor.h.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

/// A voter also sends this before its answer about kFleet. Release 0.3.0 ignores this message.
struct CopyProgress {
  static constexpr uint32_t kWhole = 10'000;

  struct Entry {
    cluster::PoolSerial pool{};
    cluster::SessionId owner{};
    uint32_t share = 0;  ///< of the keys of the owner's moving slots, from 0 to kWhole
  };

  std::vector<Entry> entries{};

  /// Returns the number of the pool's moving slots that the copied keys amount to.
  uint32_t copied_slots(const cluster::Pool& pool) const;
};

/// The latest entry of each pool and owner.
class CopyProgressTable {
 public:
  void add(const CopyProgress& progress, base::Instant now);
  /// Drops the entries that have not been renewed for kStatsExpiry.
  void expire(base::Instant now);
  CopyProgress all() const;

 private:
  struct Received {
    CopyProgress::Entry entry;
    base::Instant at{};
  };

  std::map<std::pair<cluster::PoolSerial, cluster::SessionId>, Received> received_;
};

}  // namespace quorate::control
