// Computes each slot's target backends and preferred owner.
//
// The targets are the first backends on the ring from the slot's position on, preferring distinct
// zones. The map records the slot's current replicas, and a reconfiguration moves the slot to its
// targets. The functions are pure and meant for the control path.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "consensus/cluster/cluster_map.h"

namespace quorate::cluster {

/// With HashKind::kRedisCluster, a slot consists of so many adjacent slots of Redis Cluster.
inline constexpr uint32_t kRedisSlotsInSlot = ring::kRedisClusterSlots / kSlots;
/// With HashKind::kRedisCluster, so many adjacent slots have the same candidates. Cluster clients
/// then get few ranges. Longer ranges would make the owners' shares more uneven.
inline constexpr uint16_t kSlotsInRange = 32;

/// Returns the upper 12 bits of a key's position, so that a slot is an arc of the ring.
constexpr uint16_t slot_of_position(uint64_t position) {
  return static_cast<uint16_t>(position >> 52);
}
/// Returns the ring position at which the search for a slot's replicas starts.
constexpr uint64_t position_of_slot(uint16_t slot) { return uint64_t{slot} << 52; }

/// Returns each slot's target backends by ascending serial. Spare, draining and removed backends
/// are never targets. A slot has fewer targets than replicas if the pool has too few backends.
std::vector<std::vector<BackendSerial>> places_of_slots(const ClusterMap& map, const Pool& pool);

/// Returns a coordinator's rendezvous hash for a slot; the highest score is the first candidate.
/// The score depends on the name, so a restarted proxy gets its old slots back.
uint64_t candidate_score(std::string_view name, uint16_t slot, ring::HashKind hash);

}  // namespace quorate::cluster
