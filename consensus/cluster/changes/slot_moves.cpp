// The replicas of slots: initial placement, moves, and recovery after replicas lose their data.
//
//   kStable(old) -- BeginMove --> kJoint(old, new) -- EndMove --> kStable(new), or kStable(old)
//   frozen: an old majority has lost its data -- ThawSlots --> the survivors of both sets
//
// Each step raises the configuration, so the fences of a majority refuse proxies with an old map.
// The proposer of EndMove must ensure that the new replicas have all keys: the map cannot check it.
#include <algorithm>
#include <array>
#include <set>
#include <unordered_map>
#include <utility>

#include "consensus/cluster/changes/change_steps.h"
#include "consensus/cluster/slot_targets.h"

namespace quorate::cluster::steps {
namespace {

/// The set may be a duplicate until tidy().
uint16_t add_set(Pool& pool, const SlotReplicas& replica_set) {
  pool.replica_sets.push_back(replica_set);
  return static_cast<uint16_t>(pool.replica_sets.size() - 1);
}

struct HashOfReplicas {
  size_t operator()(const SlotReplicas& replica_set) const {
    size_t hash = 0;
    for (const SlotReplicas::Place& place : replica_set.all()) {
      hash = hash * kMaxBackends + number(place.backend) + place.joined;
    }
    return hash;
  }
};

/// Removes unused and duplicate replica sets, orders the rest by first use, and merges equal runs.
void tidy(Pool& pool) {
  std::vector<SlotReplicas> sets;
  std::unordered_map<SlotReplicas, uint16_t, HashOfReplicas> numbers;
  std::vector<uint16_t> renamed(pool.replica_sets.size(), SlotRun::kNowhere);
  const auto rename = [&](uint16_t& set) {
    if (set == SlotRun::kNowhere) return;
    if (renamed[set] == SlotRun::kNowhere) {
      const auto [known, is_new] =
          numbers.try_emplace(pool.replica_sets[set], static_cast<uint16_t>(sets.size()));
      renamed[set] = known->second;
      if (is_new) sets.push_back(known->first);
    }
    set = renamed[set];
  };
  for (SlotRun& run : pool.slots) {
    rename(run.replica_set);
    rename(run.next);
  }
  pool.replica_sets = std::move(sets);
  pool.slots = joined(pool.slots);
}

/// Returns a replica set of `backends`. Existing replicas keep `joined`; empty places come last.
SlotReplicas members_of(const std::vector<BackendSerial>& backends, uint32_t replicas,
                        const SlotReplicas* before, uint32_t configuration) {
  SlotReplicas replica_set;
  replica_set.count = static_cast<uint8_t>(replicas);
  size_t place = 0;
  for (const BackendSerial backend : backends) {
    replica_set.places[place] = {backend, configuration};
    if (before != nullptr) {
      for (const SlotReplicas::Place& old : before->all()) {
        if (old.backend == backend) replica_set.places[place] = old;
        // A readmitted backend keeps its GC watermark, which stands for the deletes that it has.
        if (old.former == backend) replica_set.places[place].joined = old.joined;
      }
    }
    ++place;
  }
  return replica_set;
}

template <class Slots>
Verdict check_slots(const ClusterMap& map, PoolSerial serial, const Slots& slots,
                    SlotPhase expected) {
  if (Verdict refusal = check_has_slots(map.pools.at(serial))) return refusal;
  if (slots.empty() || slots.size() > kMaxSlotsInMove) {
    return refuse(RefusalKind::kInvalid,
                  "a move must have 1 to " + std::to_string(kMaxSlotsInMove) + " slots");
  }
  int before = -1;
  for (const auto& slot : slots) {
    if (slot.slot >= kSlots || slot.slot <= before) {
      return refuse(RefusalKind::kInvalid, "the slots are not sorted, or out of range");
    }
    before = slot.slot;
    const SlotRun& run = run_of(map.pools.at(serial), slot.slot);
    if (run.configuration != slot.configuration || run.phase != expected) {
      return refuse(RefusalKind::kConflict,
                    "slot " + std::to_string(slot.slot) + " was reconfigured in the meantime");
    }
    if (run.configuration == UINT32_MAX) return out_of_configurations();
  }
  return std::nullopt;
}

bool is_listed(const ThawSlots& change, BackendSerial backend) {
  return std::ranges::binary_search(change.returned, backend, {}, &ThawSlots::Returned::backend);
}

bool is_readmitted(const ClusterMap& map, const SlotReplicas::Place& place) {
  return place.former != BackendSerial{} && map.backends.at(place.former).incarnation;
}

/// Returns true if every replica of the set is intact or was readmitted. Each write is then on two
/// of them at least. Further places without a backend are those that left_of() has added.
bool is_whole(const ClusterMap& map, const Pool& pool, const SlotReplicas& replica_set) {
  uint32_t holders = 0;
  for (const SlotReplicas::Place& place : replica_set.all()) {
    if (place.former != BackendSerial{} && !is_readmitted(map, place)) return false;
    if (place.backend != BackendSerial{} || place.former != BackendSerial{}) ++holders;
  }
  return (holders == replica_set.count && holders > 1) ||
         (holders >= pool.spec.replicas && holders > replica_set.count / 2U);
}

/// Returns the indexes of the sets that a frozen slot needs for all its writes. The old replicas
/// have the writes of an ordinary move, too.
std::array<uint16_t, 2> needed_sets(const SlotRun& run) {
  return {run.replica_set, run.only_onward ? run.next : run.replica_set};
}

bool loses_nothing(const ClusterMap& map, const Pool& pool, const SlotRun& run) {
  return std::ranges::all_of(
      needed_sets(run), [&](uint16_t set) { return is_whole(map, pool, pool.replica_sets[set]); });
}

/// Returns true if the change recovers these slots.
bool is_thawed_by(const ClusterMap& map, const Pool& pool, const SlotRun& run,
                  const ThawSlots& change) {
  if (!is_frozen(pool, run)) return false;
  if (!change.is_automatic) return true;
  for (const uint16_t set : needed_sets(run)) {
    for (const SlotReplicas::Place& place : pool.replica_sets[set].all()) {
      const BackendSerial holder = std::max(place.backend, place.former);
      if (holder != BackendSerial{} && !is_listed(change, holder)) return false;
    }
  }
  return loses_nothing(map, pool, run);
}

/// Returns the replicas that still have their data or have returned with it. The last write may be
/// on only one of them, so the set gets enough empty places that a majority needs them all. (A set
/// has at most seven places, so it needs only four of five survivors.) `configuration` is the
/// slot's new configuration.
SlotReplicas left_of(const ClusterMap& map, SlotReplicas replica_set, const ThawSlots& change,
                     uint32_t configuration) {
  bool is_anybody_back = false;
  for (SlotReplicas::Place& place : replica_set.places) {
    if (is_listed(change, place.former) || is_readmitted(map, place)) {
      const bool has_gaps = place.joined == SlotReplicas::Place::kWithGaps;
      place = {.backend = place.former, .joined = has_gaps ? configuration : place.joined};
      is_anybody_back = true;
    }
  }
  if (!is_anybody_back && replica_set.has_majority()) return replica_set;
  const auto begin = replica_set.places.begin();
  const auto gone = std::stable_partition(begin, replica_set.places.end(), [](const auto& place) {
    return place.backend != BackendSerial{};
  });
  std::fill(gone, replica_set.places.end(), SlotReplicas::Place{});
  const auto left = static_cast<size_t>(gone - begin);
  replica_set.count = static_cast<uint8_t>(left == 0 ? 0 : std::min(2 * left - 1, kMaxReplicas));
  return replica_set;
}

/// Returns the target backends in `places` that can start the slot empty.
std::vector<BackendSerial> beginners(const ClusterMap& map, std::vector<BackendSerial> places) {
  std::erase_if(places, [&](BackendSerial serial) {
    const Backend& backend = map.backends.at(serial);
    return !backend.incarnation || backend.state == BackendState::kEjected;
  });
  return places;
}

Verdict check_returned(const ClusterMap& map, const ThawSlots& change) {
  if (std::ranges::adjacent_find(change.returned, std::greater_equal<>(),
                                 &ThawSlots::Returned::backend) != change.returned.end()) {
    return refuse(RefusalKind::kInvalid, "the backends are not sorted");
  }
  for (const ThawSlots::Returned& one : change.returned) {
    const auto found = map.backends.find(one.backend);
    if (found == map.backends.end() || found->second.pool != change.pool) return no_such("backend");
    const Backend& backend = found->second;
    const bool is_as_seen =
        backend.incarnation ? backend.incarnation == one.incarnation : !change.is_automatic;
    if (!is_as_seen || backend.run_id != one.run_id) {
      return refuse(RefusalKind::kConflict,
                    backend.spec.name + " was emptied or restarted in the meantime");
    }
  }
  return std::nullopt;
}

/// Refuses to recover slots with a loss while a backend may have more, or none can start them.
Verdict check_lossy_thaw(const ClusterMap& map, const SlotRun& run, const ThawSlots& change,
                         const std::vector<std::vector<BackendSerial>>& places) {
  const Pool& pool = map.pools.at(change.pool);
  bool is_left = false;
  for (const uint16_t set : {run.replica_set, run.next}) {
    if (set == SlotRun::kNowhere) continue;
    const SlotReplicas replica_set =
        left_of(map, pool.replica_sets[set], change, run.configuration + 1);
    is_left = is_left || replica_set.count > 0;
    for (const SlotReplicas::Place& place : pool.replica_sets[set].all()) {
      if (place.former == BackendSerial{} || replica_set.contains(place.former)) continue;
      return refuse(
          RefusalKind::kConflict,
          map.backends.at(place.former).spec.name +
              " has restarted and may have the missing keys on disk, but is not available yet");
    }
  }
  for (uint32_t slot = run.first; slot < uint32_t{run.first} + run.count; ++slot) {
    if (is_left || !beginners(map, places[slot]).empty()) continue;
    return refuse(RefusalKind::kConflict,
                  "no copy is left of slot " + std::to_string(slot) +
                      ", and none of its backends is available to start it empty");
  }
  return std::nullopt;
}

/// The loss has no shard. Its view is `configuration`, the pool's highest before the recovery.
Loss loss_of_thaw(uint32_t slots, uint32_t emptied, uint32_t configuration) {
  Loss loss;
  loss.view = configuration;
  loss.cause = LossCause::kLostQuorum;
  loss.findings.stage = LossStage::kEstimated;
  loss.findings.remark =
      std::to_string(slots) + " of " + std::to_string(kSlots) + " slots were recovered " +
      (emptied == 0 ? "from copies that may lack writes"
                    : "from what was left, and " + std::to_string(emptied) + " of them are empty");
  return loss;
}

/// Admits the returned backends that have got their places back, in the same change. So no later
/// step can count a server that was emptied or flushed after it was seen with its data. `formers`
/// are the backends that had lost places in the recovered slots.
void admit_returned(ClusterMap& map, const ThawSlots& change,
                    const std::set<BackendSerial>& formers) {
  for (const ThawSlots::Returned& one : change.returned) {
    Backend& backend = map.backends.at(one.backend);
    if (!one.incarnation || backend.incarnation || !formers.contains(one.backend)) continue;
    backend.incarnation = one.incarnation;
    backend.former_incarnation = {};
    forget_former(map.pools.at(change.pool), one.backend);
  }
  for (auto& [serial, backend] : map.backends) {
    if (formers.contains(serial) && backend.incarnation && backend.state == BackendState::kJoining)
      backend.state = BackendState::kUp;
  }
}

}  // namespace

void lay_out_slots(const ClusterMap& map, Pool& pool) {
  const auto places = places_of_slots(map, pool);
  pool.slots.clear();
  pool.replica_sets.clear();
  for (uint16_t slot = 0; slot < kSlots; ++slot) {
    SlotRun run{.first = slot, .count = 1};
    run.replica_set = add_set(pool, members_of(places[slot], pool.spec.replicas, nullptr, 1));
    pool.slots.push_back(run);
  }
  assign_missing_owners(map, pool);
  tidy(pool);
}

void empty_places_of(Pool& pool, BackendSerial backend) {
  for (SlotReplicas& replica_set : pool.replica_sets) {
    // The empty place keeps its position, so that the other replicas keep theirs.
    for (SlotReplicas::Place& place : replica_set.places) {
      if (place.backend == backend) place = {{}, place.joined, backend};
    }
  }
  tidy(pool);
}

void note_gaps(Pool& pool, BackendSerial former) {
  for (SlotReplicas& replica_set : pool.replica_sets) {
    for (SlotReplicas::Place& place : replica_set.places) {
      if (place.former == former) place.joined = SlotReplicas::Place::kWithGaps;
    }
  }
  tidy(pool);
}

void forget_former(Pool& pool, BackendSerial backend) {
  for (SlotReplicas& replica_set : pool.replica_sets) {
    for (SlotReplicas::Place& place : replica_set.places) {
      if (place.former == backend) place = {};
    }
  }
  tidy(pool);
}

bool has_places(const Pool& pool, BackendSerial backend) {
  return std::ranges::any_of(pool.replica_sets, [&](const SlotReplicas& replica_set) {
    return std::ranges::any_of(replica_set.all(), [&](const SlotReplicas::Place& place) {
      return place.backend == backend || place.former == backend;
    });
  });
}

bool may_have_the_rest(const Pool& pool, BackendSerial backend) {
  return std::ranges::any_of(pool.slots, [&](const SlotRun& run) {
    if (!is_frozen(pool, run)) return false;
    return std::ranges::any_of(std::array{run.replica_set, run.next}, [&](uint16_t set) {
      if (set == SlotRun::kNowhere) return false;
      const auto replica_set = pool.replica_sets[set].all();
      return std::ranges::find(replica_set, backend, &SlotReplicas::Place::former) !=
             replica_set.end();
    });
  });
}

uint32_t slots_with(const Pool& pool, BackendSerial backend) {
  uint32_t slots = 0;
  for (const SlotRun& run : pool.slots) {
    const bool old = pool.replica_sets[run.replica_set].contains(backend);
    const bool next =
        run.next != SlotRun::kNowhere && pool.replica_sets[run.next].contains(backend);
    if (old || next) slots += run.count;
  }
  return slots;
}

Verdict check(const ClusterMap& map, const BeginMove& change) {
  if (Verdict refusal = check_slots(map, change.pool, change.slots, SlotPhase::kStable)) {
    return refusal;
  }
  const Pool& pool = map.pools.at(change.pool);
  for (const BeginMove::Slot& slot : change.slots) {
    if (slot.replica_set.size() != pool.spec.replicas ||
        std::ranges::adjacent_find(slot.replica_set, std::greater_equal<>()) !=
            slot.replica_set.end()) {
      return refuse(RefusalKind::kInvalid,
                    "a slot needs " + std::to_string(pool.spec.replicas) + " members");
    }
    const SlotReplicas& before = pool.replica_sets[run_of(pool, slot.slot).replica_set];
    for (const BackendSerial serial : slot.replica_set) {
      const auto backend = map.backends.find(serial);
      if (backend == map.backends.end() || backend->second.pool != change.pool) {
        return no_such("backend");
      }
      if (before.contains(serial)) continue;
      if (!backend->second.incarnation || backend->second.state == BackendState::kRemoved) {
        return refuse(RefusalKind::kConflict,
                      backend->second.spec.name + " is not admitted and cannot receive slots");
      }
    }
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const BeginMove& change) {
  Pool& pool = map.pools.at(change.pool);
  pool.slots = apart(pool.slots);
  for (const BeginMove::Slot& move : change.slots) {
    SlotRun& slot = pool.slots[move.slot];
    ++slot.configuration;
    slot.phase = SlotPhase::kJoint;
    const SlotReplicas before = pool.replica_sets[slot.replica_set];
    slot.next = add_set(
        pool, members_of(move.replica_set, pool.spec.replicas, &before, slot.configuration));
  }
  tidy(pool);
  return {number(change.pool), pool.epoch};
}

Verdict check(const ClusterMap& map, const EndMove& change) {
  if (Verdict refusal = check_slots(map, change.pool, change.slots, SlotPhase::kJoint)) {
    return refusal;
  }
  const Pool& pool = map.pools.at(change.pool);
  for (const EndMove::Slot& end : change.slots) {
    const SlotRun& slot = run_of(pool, end.slot);
    if (change.back && slot.only_onward) {
      return refuse(RefusalKind::kConflict, "a slot cannot move back: its old replicas lack keys");
    }
    // The new replicas had all keys when EndMove was requested, but may have lost them since.
    if (!change.back && !pool.replica_sets[slot.next].has_majority()) {
      return refuse(RefusalKind::kConflict, "a majority of a slot's new replicas has lost data");
    }
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const EndMove& change) {
  Pool& pool = map.pools.at(change.pool);
  pool.slots = apart(pool.slots);
  for (const EndMove::Slot& end : change.slots) {
    SlotRun& slot = pool.slots[end.slot];
    ++slot.configuration;
    slot.phase = SlotPhase::kStable;
    if (!change.back) slot.replica_set = slot.next;
    slot.next = SlotRun::kNowhere;
    slot.only_onward = false;
  }
  tidy(pool);
  return {number(change.pool), pool.epoch};
}

Verdict check(const ClusterMap& map, const RaiseGcWatermarks& change) {
  std::vector<EndMove::Slot> slots;
  slots.reserve(change.slots.size());
  for (const auto& [slot, watermark] : change.slots)
    slots.push_back({slot, watermark.term.configuration()});
  if (Verdict refusal = check_slots(map, change.pool, slots, SlotPhase::kStable)) return refusal;
  if (trusts_servers(map.pools.at(change.pool).spec.consistency))
    return refuse(RefusalKind::kInvalid, "the servers of this pool keep its GC watermarks");
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const RaiseGcWatermarks& change) {
  Pool& pool = map.pools.at(change.pool);
  pool.gc_watermarks.resize(kSlots);
  pool.slots = apart(pool.slots);
  for (const auto& [slot, watermark] : change.slots) {
    pool.gc_watermarks[slot] = watermark;
    ++pool.slots[slot].configuration;
  }
  pool.slots = joined(pool.slots);
  return {number(change.pool), pool.epoch};
}

Verdict check(const ClusterMap& map, const ThawSlots& change) {
  if (Verdict refusal = check_returned(map, change)) return refusal;
  const Pool& pool = map.pools.at(change.pool);
  std::vector<std::vector<BackendSerial>> places;
  bool is_needed = false;
  for (const SlotRun& run : pool.slots) {
    if (!is_thawed_by(map, pool, run, change)) continue;
    is_needed = true;
    if (run.configuration == UINT32_MAX) return out_of_configurations();
    if (loses_nothing(map, pool, run)) continue;
    if (places.empty()) places = places_of_slots(map, pool);
    if (Verdict refusal = check_lossy_thaw(map, run, change, places)) return refusal;
  }
  if (is_needed) return std::nullopt;
  return refuse(RefusalKind::kConflict,
                "no slot of " + pool.spec.name +
                    " needs recovery: every slot has a majority of intact copies");
}

Applied carry_out(ClusterMap& map, const ThawSlots& change) {
  Pool& pool = map.pools.at(change.pool);
  std::vector<std::vector<BackendSerial>> places;
  uint32_t lossy = 0;
  uint32_t emptied = 0;
  std::set<BackendSerial> formers;
  const uint32_t highest = std::ranges::max(pool.slots, {}, &SlotRun::configuration).configuration;
  pool.slots = apart(pool.slots);
  for (SlotRun& slot : pool.slots) {
    if (!is_thawed_by(map, pool, slot, change)) continue;
    const bool is_lossy = !loses_nothing(map, pool, slot);
    const bool keeps_next = slot.phase == SlotPhase::kJoint && (is_lossy || slot.only_onward);
    for (const uint16_t set : {slot.replica_set, keeps_next ? slot.next : slot.replica_set}) {
      for (const SlotReplicas::Place& place : pool.replica_sets[set].all())
        formers.insert(place.former);
    }
    ++slot.configuration;
    if (is_lossy) ++lossy;
    // The replicas that are left may have missed a rewrite. Their values must not count as deleted.
    if (is_lossy && !pool.gc_watermarks.empty()) pool.gc_watermarks[slot.first] = {};
    SlotReplicas replica_set =
        left_of(map, pool.replica_sets[slot.replica_set], change, slot.configuration);
    SlotReplicas next;
    if (keeps_next) next = left_of(map, pool.replica_sets[slot.next], change, slot.configuration);
    if (replica_set.count == 0) replica_set = std::exchange(next, {});
    if (replica_set.count == 0) {
      if (emptied++ == 0) places = places_of_slots(map, pool);
      const auto backends = beginners(map, places[slot.first]);
      replica_set =
          members_of(backends, static_cast<uint32_t>(backends.size()), nullptr, slot.configuration);
    }
    slot.replica_set = add_set(pool, replica_set);
    slot.only_onward = next.count > 0;
    slot.phase = slot.only_onward ? SlotPhase::kJoint : SlotPhase::kStable;
    slot.next = slot.only_onward ? add_set(pool, next) : SlotRun::kNowhere;
  }
  tidy(pool);
  if (map.cluster_version < 4) return {number(change.pool), pool.epoch};
  if (lossy != 0) add_loss(pool, loss_of_thaw(lossy, emptied, highest));
  const uint64_t epoch =
      change_ring(map, change.pool, [&] { admit_returned(map, change, formers); });
  return {number(change.pool), epoch};
}

}  // namespace quorate::cluster::steps
