// Restarts of servers that sync every write. They are killed or lose power alone, one after
// another, or with the whole site. One disk only pretends to sync, so its server may come back with
// an older log. The group answers with the map's real changes, so the checks of the histories show
// that a recovery without an operator loses no write.
#include <algorithm>

#include "proxy/quorum/mutation.h"
#include "tests/simulation/quorum/world.h"

namespace quorate::quorum_simulation {

using namespace std::chrono_literals;

bool World::commit(const cluster::Change& change) {
  if (cluster::validate(map_, change)) return false;
  note("the group: " + cluster::describe(map_, change));
  static_cast<void>(cluster::apply(map_, map_.index + 1, change));
  return true;
}

/// One server misses writes first, so that these are only on a majority.
void World::prepare_power_failure() {
  cut_backend(static_cast<uint32_t>(random_.below(backends_.size())));
  if (random_.below(2) == 0) save(profile_.unreliable);
  after(std::chrono::microseconds(random_.between(1000, profile_.fault_us)),
        [this] { fail_power(); });
}

void World::fail_power() {
  if (is_calm_) return;
  const uint64_t kind = random_.below(4);
  const auto first = static_cast<uint32_t>(random_.below(backends_.size()));
  const bool loses_power = kind == 2 || random_.below(4) != 0;
  if (kind == 0) return restart_with_log(first, loses_power);
  const Duration gap = std::chrono::microseconds(kind == 1 ? random_.between(1, 300'000) : 0);
  for (uint32_t i = 0; i < backends_.size(); ++i) {
    const auto index = static_cast<uint32_t>((first + i) % backends_.size());
    after(gap * i, [this, index, loses_power] { restart_with_log(index, loses_power); });
  }
  for (uint32_t proxy = 0; kind == 2 && proxy < proxies_.size(); ++proxy) kill_proxy(proxy);
}

/// Returns true until a server that has lost its data, or has another's address, is back. A power
/// failure in that time needs an operator.
bool World::has_lost_data() {
  const auto is_admitted = [](const auto& one) {
    return static_cast<bool>(one.second.incarnation);
  };
  return !is_recovering_ &&
         (are_swapped_ || !all_places_filled() || !std::ranges::all_of(map_.backends, is_admitted));
}

void World::restart_with_log(uint32_t index, bool loses_power) {
  if (is_calm_ || has_lost_data()) return;
  is_recovering_ = true;
  ++counts_[Count::kMemoryLost];
  ++counts_[loses_power ? Count::kPowerFailures : Count::kServerKills];
  Backend& backend = backends_[index];
  backend.disk.on_write(backend.memory());  // a copy at each write would be slow
  loses_power ? backend.disk.on_power_failure() : backend.disk.on_kill();
  restart(index, backend.disk.after_kill());
  after(std::chrono::microseconds(random_.between(1000, 100'000)), [this] { follow_restarts(); });
}

/// Takes the leader's next step, and goes on until all slots have all their replicas.
void World::follow_restarts() {
  if (is_following_ || !is_recovering_) return;
  is_following_ = true;
  after(5ms + delay(), [this] {
    is_following_ = false;
    const uint64_t index = map_.index;
    is_recovering_ = group_down_ || !readmit_synced() || !refill_slots();
    if (map_.index != index) publish();
    if (is_recovering_) after(20ms, [this] { follow_restarts(); });
  });
}

/// Returns true if no restart is left to deal with.
bool World::readmit_synced() {
  cluster::ThawSlots thaw{.pool = pool().serial, .returned = {}, .is_automatic = true};
  for (auto& [serial, backend] : map_.backends) {
    const std::string run_id = run_id_of(number(serial) - 1, backends_[number(serial) - 1].process);
    const cluster::Nonce marker = backends_[number(serial) - 1].incarnation;
    if (backend.run_id == run_id && backend.incarnation) {
      thaw.returned.push_back({serial, run_id, marker});
    } else if (random_.below(3) == 0) {
      continue;  // it boots later
    } else if (backend.run_id != run_id) {
      commit(cluster::NoteIdentity{serial, backend.run_id, run_id});
    } else if (!commit(cluster::ReadmitBackend{serial, run_id, marker})) {
      commit(cluster::AdmitBackend{serial, {}, marker});  // it has no slots
    }
  }
  if (commit(thaw) && quorum::mutated(quorum::Mutation::kRecoverWithMajority)) {
    for (cluster::SlotReplicas& replica_set : pool().replica_sets)
      replica_set.count = static_cast<uint8_t>(profile_.backends);
  }
  return thaw.returned.size() == map_.backends.size();
}

/// Moves each slot to the servers that have or had its places. Returns true if all are there.
bool World::refill_slots() {
  bool is_done = true;
  for (const Key& key : keys_) {
    const uint16_t slot = table_->slot_of(key.name);
    const cluster::SlotRun run = run_of(pool(), slot);
    const cluster::SlotReplicas old = pool().replica_sets[run.replica_set];
    std::vector<cluster::BackendSerial> holders;
    for (const cluster::SlotReplicas::Place& place : old.all()) {
      const cluster::BackendSerial holder = std::max(place.backend, place.former);
      if (holder != cluster::BackendSerial{}) holders.push_back(holder);
    }
    std::ranges::sort(holders);
    if (run.phase == cluster::SlotPhase::kStable && has_all_replicas(old)) continue;
    is_done = false;
    if (is_frozen(pool(), run) || random_.below(3) == 0) continue;
    if (run.phase == cluster::SlotPhase::kStable) {
      commit(cluster::BeginMove{pool().serial, {{slot, run.configuration, holders}}});
    } else if (!pool().replica_sets[run.next].has_majority()) {
      commit(cluster::EndMove{pool().serial, {{slot, run.configuration}}, true});
    }
  }
  return is_done;
}

bool World::has_all_replicas(const cluster::SlotReplicas& replica_set) const {
  return replica_set.count == profile_.backends && !replica_set.contains({});
}

}  // namespace quorate::quorum_simulation
