// Reconfiguration: finds the slots of quorum pools that are not on their target backends,
// chooses the next slots to move, and reports progress. All progress is in the map, so a new leader
// continues where the previous leader stopped.
//
//   kStable(old) ── BeginMove, proposed here ──► kJoint ── EndMove, from the owner ──► kStable(new)
//        ▲                                         │
//        └────── EndMove back, proposed here ──────┘ too few new replicas are left, or a new
//        replica
//                                                    that needs a resync is unreachable
//
// Only a slot's owner knows when the keys have been copied, and the owner then requests EndMove
// (proxy/quorum). This class does no I/O and is not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "consensus/cluster/cluster_change.h"

namespace quorate::cluster {

/// The number of a pool's slots in each state. The sum is kSlots.
struct SlotCounts {
  uint32_t in_place = 0;
  uint32_t moving = 0;   ///< kJoint
  uint32_t waiting = 0;  ///< may begin to move
  uint32_t held = 0;     ///< a target backend is not admitted, or the pool has too few backends
  uint32_t frozen = 0;   ///< a majority of the replicas has lost its data, so nothing can be copied

  uint32_t left() const { return moving + waiting + held + frozen; }
  bool operator==(const SlotCounts&) const = default;
};

/// The slot counts of one backend.
struct BackendSlots {
  uint32_t held = 0;      ///< slots that have the backend as a current replica
  uint32_t arriving = 0;  ///< slots that are moving to the backend
  uint32_t wanted = 0;    ///< slots that the ring assigns to the backend

  bool operator==(const BackendSlots&) const = default;
};

struct RebalanceStatus {
  SlotCounts slots;
  /// Slots that cannot be written now, because they have no owner or no available majority.
  uint32_t unserved = 0;
  std::map<BackendSerial, BackendSlots> backends;
};

class Reconfiguration {
 public:
  /// Returns true if a backend is reachable, so that keys can be copied to it.
  using Answers = std::function<bool(BackendSerial)>;

  /// Returns the progress of the pool's moves. REQUIRES: `pool` is a quorum pool of `map`.
  RebalanceStatus rebalance_status_of(const ClusterMap& map, const Pool& pool);

  /// Returns the change that the leader should propose now: one BeginMove or EndMove, or none. The
  /// slots of one owner move together, because one scan of a backend serves them all. The next
  /// slots start when half of `moving_slots` have arrived, or at once if all slots may move.
  /// REQUIRES: `pool` is a quorum pool of `map`; moving_slots > 0.
  std::vector<Change> next(const ClusterMap& map, const Pool& pool, uint32_t moving_slots,
                           const Answers& answers);

 private:
  enum class Fate : uint8_t { kInPlace, kMoving, kWaiting, kHeld, kFrozen };
  /// The inputs that determine the slots' target backends.
  struct Ring {
    ring::PlacementSpec spec;
    uint32_t replicas = 0;
    std::vector<BackendSpec> backends;

    bool operator==(const Ring&) const = default;
  };
  struct Known {
    Ring ring;
    std::vector<std::vector<BackendSerial>> places;
  };

  const std::vector<std::vector<BackendSerial>>& places_of(const ClusterMap& map, const Pool& pool);
  static Fate fate_of(const ClusterMap& map, const Pool& pool, const SlotRun& run,
                      const std::vector<BackendSerial>& wanted, const Answers& answers);

  std::map<PoolSerial, Known> known_;
};

/// Returns true if every slot assigned to `backend` has moved there. Computes the placement of all
/// slots, so call it only when the backend becomes ready. REQUIRES: a quorum pool.
bool holds_its_slots(const ClusterMap& map, const Backend& backend);

}  // namespace quorate::cluster
