#include "consensus/cluster/slot_targets.h"

#include <algorithm>
#include <string>

#include "consensus/ring/hash.h"
#include "consensus/ring/placement.h"

namespace quorate::cluster {

std::vector<std::vector<BackendSerial>> places_of_slots(const ClusterMap& map, const Pool& pool) {
  std::vector<ring::RingNode> nodes;
  std::vector<BackendSerial> serials;
  for (const Backend* backend : map.backends_in(pool.serial)) {
    if (backend->spec.spare || backend->state == BackendState::kDraining) continue;
    nodes.push_back({.name = backend->spec.name,
                     .weight = backend->spec.weight,
                     .on_ring = true,
                     .zone = backend->spec.zone});
    serials.push_back(backend->serial);
  }
  std::vector<std::vector<BackendSerial>> places(kSlots);
  const ring::Placement placement = ring::Placement::build(pool.spec.placement, nodes);
  if (placement.empty()) return places;
  for (uint16_t slot = 0; slot < kSlots; ++slot) {
    for (const uint32_t node :
         placement.preference_list(position_of_slot(slot), pool.spec.replicas)) {
      places[slot].push_back(serials[node]);
    }
    std::ranges::sort(places[slot]);
  }
  return places;
}

uint64_t candidate_score(std::string_view name, uint16_t slot, ring::HashKind hash) {
  if (hash == ring::HashKind::kRedisCluster) slot /= kSlotsInRange;
  std::string key(name);
  key.push_back(static_cast<char>(slot & 0xFF));
  key.push_back(static_cast<char>(slot >> 8));
  return ring::hash_of(ring::HashKind::kXxh3, key);
}

}  // namespace quorate::cluster
