#include "consensus/cluster/reconfiguration.h"

#include <algorithm>
#include <utility>

#include "consensus/base/assert.h"
#include "consensus/cluster/slot_targets.h"

namespace quorate::cluster {
namespace {

/// Returns true if keys can be copied to the backend.
bool takes_keys(const Backend& backend) {
  return backend.incarnation &&
         (backend.state == BackendState::kUp || backend.state == BackendState::kJoining);
}

/// Returns true if a majority of the replicas have their data and are available.
bool is_able(const ClusterMap& map, const SlotReplicas& replica_set) {
  const auto able = std::ranges::count_if(replica_set.all(), [&](const SlotReplicas::Place& place) {
    if (place.backend == BackendSerial{}) return false;
    const Backend& backend = map.backends.at(place.backend);
    return backend.incarnation && backend.state != BackendState::kEjected &&
           backend.state != BackendState::kRemoved;
  });
  return able > replica_set.count / 2;
}

/// Returns false if a backend that the slots move to cannot be filled now. The move would not end.
bool can_fill(const ClusterMap& map, const Pool& pool, const SlotRun& run,
              const Reconfiguration::Answers& answers) {
  return std::ranges::all_of(
      pool.replica_sets[run.next].all(), [&](const SlotReplicas::Place& place) {
        return place.backend == BackendSerial{} ||
               pool.replica_sets[run.replica_set].contains(place.backend) ||
               (takes_keys(map.backends.at(place.backend)) && answers(place.backend));
      });
}

bool are_the_same(const SlotReplicas& replica_set, const std::vector<BackendSerial>& wanted) {
  if (replica_set.count != wanted.size()) return false;
  return std::ranges::all_of(wanted,
                             [&](BackendSerial serial) { return replica_set.contains(serial); });
}

}  // namespace

const std::vector<std::vector<BackendSerial>>& Reconfiguration::places_of(const ClusterMap& map,
                                                                          const Pool& pool) {
  std::erase_if(known_, [&](const auto& one) { return !map.pools.contains(one.first); });
  Ring ring{.spec = pool.spec.placement, .replicas = pool.spec.replicas, .backends = {}};
  for (const Backend* backend : map.backends_in(pool.serial)) {
    if (backend->spec.spare || backend->state == BackendState::kDraining) continue;
    // Include the serial: a backend that is added again under its old name is a different backend.
    ring.backends.push_back(backend->spec);
    ring.backends.back().address = std::to_string(number(backend->serial));
  }
  Known& known = known_[pool.serial];
  if (known.places.empty() || known.ring != ring) {
    known.places = places_of_slots(map, pool);
    known.ring = std::move(ring);
  }
  return known.places;
}

Reconfiguration::Fate Reconfiguration::fate_of(const ClusterMap& map, const Pool& pool,
                                               const SlotRun& run,
                                               const std::vector<BackendSerial>& wanted,
                                               const Answers& answers) {
  const SlotReplicas& replica_set = pool.replica_sets[run.replica_set];
  if (is_frozen(pool, run)) return Fate::kFrozen;
  if (run.phase == SlotPhase::kJoint) return Fate::kMoving;
  if (are_the_same(replica_set, wanted)) {
    const bool all_admitted = std::ranges::all_of(wanted, [&](BackendSerial one) {
      return static_cast<bool>(map.backends.at(one).incarnation);
    });
    return all_admitted ? Fate::kInPlace : Fate::kHeld;
  }
  const bool can_begin =
      wanted.size() == pool.spec.replicas && std::ranges::all_of(wanted, [&](BackendSerial one) {
        return replica_set.contains(one) || (takes_keys(map.backends.at(one)) && answers(one));
      });
  return can_begin ? Fate::kWaiting : Fate::kHeld;
}

RebalanceStatus Reconfiguration::rebalance_status_of(const ClusterMap& map, const Pool& pool) {
  const auto& places = places_of(map, pool);
  const auto answers = [](BackendSerial) { return true; };
  RebalanceStatus rebalance;
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool == pool.serial) rebalance.backends[serial];
  }
  for (const SlotRun& run : pool.slots) {
    const SlotReplicas& replica_set = pool.replica_sets[run.replica_set];
    for (const SlotReplicas::Place& place : replica_set.all()) {
      if (place.backend != BackendSerial{}) rebalance.backends[place.backend].held += run.count;
    }
    if (run.phase == SlotPhase::kJoint) {
      for (const SlotReplicas::Place& place : pool.replica_sets[run.next].all()) {
        if (place.backend == BackendSerial{} || replica_set.contains(place.backend)) continue;
        rebalance.backends[place.backend].arriving += run.count;
      }
    }
    const bool is_served =
        run.owner != SessionId{} && is_able(map, replica_set) &&
        (run.phase == SlotPhase::kStable || is_able(map, pool.replica_sets[run.next]));
    if (!is_served) rebalance.unserved += run.count;
    for (uint32_t slot = run.first; slot < uint32_t{run.first} + run.count; ++slot) {
      for (const BackendSerial serial : places[slot]) ++rebalance.backends[serial].wanted;
      switch (fate_of(map, pool, run, places[slot], answers)) {
        case Fate::kInPlace: ++rebalance.slots.in_place; break;
        case Fate::kMoving: ++rebalance.slots.moving; break;
        case Fate::kWaiting: ++rebalance.slots.waiting; break;
        case Fate::kHeld: ++rebalance.slots.held; break;
        case Fate::kFrozen: ++rebalance.slots.frozen; break;
      }
    }
  }
  return rebalance;
}

std::vector<Change> Reconfiguration::next(const ClusterMap& map, const Pool& pool,
                                          uint32_t moving_slots, const Answers& answers) {
  ASSERT(moving_slots > 0);
  const auto& places = places_of(map, pool);
  EndMove back{.pool = pool.serial, .slots = {}, .back = true};
  uint32_t moving = 0;
  std::map<SessionId, uint32_t> moving_of;  // by owner
  std::map<SessionId, std::vector<BeginMove::Slot>> waiting_of;
  for (const SlotRun& run : pool.slots) {
    if (run.phase == SlotPhase::kJoint) {
      // A slot whose old replicas are unavailable cannot be copied, and must not delay other slots.
      if (!is_able(map, pool.replica_sets[run.replica_set])) continue;
      const bool can_go_on =
          is_able(map, pool.replica_sets[run.next]) && can_fill(map, pool, run, answers);
      if (!can_go_on && run.only_onward) continue;
      moving += run.count;
      moving_of[run.owner] += run.count;
      if (can_go_on) continue;
      for (uint32_t i = 0; i < run.count && back.slots.size() < kMaxSlotsInMove; ++i) {
        back.slots.push_back({static_cast<uint16_t>(run.first + i), run.configuration});
      }
      continue;
    }
    for (uint32_t slot = run.first; slot < uint32_t{run.first} + run.count; ++slot) {
      if (fate_of(map, pool, run, places[slot], answers) != Fate::kWaiting) continue;
      std::vector<BeginMove::Slot>& waiting = waiting_of[run.owner];
      if (waiting.size() == kMaxSlotsInMove) continue;
      waiting.push_back({static_cast<uint16_t>(slot), run.configuration, places[slot]});
    }
  }
  if (!back.slots.empty()) return {std::move(back)};
  if (waiting_of.empty() || (moving_slots < kSlots && moving * 2 > moving_slots)) return {};
  const auto idlest = std::ranges::min_element(
      waiting_of, {}, [&](const auto& one) { return moving_of[one.first]; });
  BeginMove begin{.pool = pool.serial, .slots = std::move(idlest->second)};
  const size_t room = moving_slots - moving;
  if (begin.slots.size() > room) begin.slots.resize(room);
  return {std::move(begin)};
}

bool holds_its_slots(const ClusterMap& map, const Backend& backend) {
  const Pool& pool = map.pools.at(backend.pool);
  const bool rests = std::ranges::all_of(
      pool.slots, [](const SlotRun& run) { return run.phase == SlotPhase::kStable; });
  if (!rests) return false;  // a move is in progress, and further moves may wait for it
  const auto places = places_of_slots(map, pool);
  return std::ranges::all_of(pool.slots, [&](const SlotRun& run) {
    if (pool.replica_sets[run.replica_set].contains(backend.serial)) return true;
    return std::ranges::none_of(
        places.begin() + run.first, places.begin() + run.first + run.count,
        [&](const auto& wanted) { return std::ranges::binary_search(wanted, backend.serial); });
  });
}

}  // namespace quorate::cluster
