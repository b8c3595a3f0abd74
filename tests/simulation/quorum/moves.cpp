// The simulated group moves slots, and admits backends again after they have lost their data. The
// final check is here, too: after the faults, all replicas of a slot must hold the same keys.
#include <algorithm>

#include "proxy/quorum/mutation.h"
#include "tests/simulation/quorum/world.h"

namespace quorate::quorum_simulation {

using namespace std::chrono_literals;

std::string run_id_of(uint32_t backend, uint64_t process) {
  return "r" + std::to_string(backend) + "." + std::to_string(process);
}

uint16_t World::members_of(const cluster::SlotReplicas& replica_set) {
  auto& sets = pool().replica_sets;
  const auto found = std::ranges::find(sets, replica_set);
  if (found == sets.end()) sets.push_back(replica_set);
  return static_cast<uint16_t>(std::ranges::find(sets, replica_set) - sets.begin());
}

bool World::all_places_filled() {
  return std::ranges::all_of(pool().slots, [this](const cluster::SlotRun& run) {
    const auto is_filled = [this](uint16_t set) {
      return std::ranges::all_of(pool().replica_sets[set].all(), [this](const auto& place) {
        return place.backend != cluster::BackendSerial{} &&
               map_.backends.at(place.backend).incarnation;
      });
    };
    return is_filled(run.replica_set) &&
           (run.next == cluster::SlotRun::kNowhere || is_filled(run.next));
  });
}

/// Adds or replaces a replica of one slot that has keys.
void World::begin_move() {
  if (group_down_ || backends_.size() == profile_.backends) return;
  std::vector<cluster::SlotRun*> runs;
  for (cluster::SlotRun& run : pool().slots) {
    const bool is_ours = run.owner != cluster::SessionId{};
    if (is_recovering_ && !has_all_replicas(pool().replica_sets[run.replica_set])) continue;
    if (is_ours && run.phase == cluster::SlotPhase::kStable) runs.push_back(&run);
  }
  if (runs.empty()) return;
  cluster::SlotRun& run = *runs[random_.below(runs.size())];
  cluster::SlotReplicas to = pool().replica_sets[run.replica_set];
  std::vector<cluster::BackendSerial> others;
  for (const auto& [serial, backend] : map_.backends) {
    if (is_damaged(number(serial) - 1)) continue;  // a damaged backend must be emptied first
    if (!to.contains(serial) && backend.incarnation) others.push_back(serial);
  }
  if (others.empty()) return;
  size_t place = random_.below(to.count);
  for (size_t i = 0; i < to.count; ++i) {
    if (to.places[i].backend == cluster::BackendSerial{}) place = i;
  }
  to.places[place] = {others[random_.below(others.size())], run.configuration + 1};
  begin_move(run, to);
  publish();
}

void World::begin_move(cluster::SlotRun& run, const cluster::SlotReplicas& to) {
  ++counts_[Count::kMovesBegun];
  note("slot " + std::to_string(run.first) + " begins to move");
  ++run.configuration;
  run.phase = cluster::SlotPhase::kJoint;
  run.next = members_of(to);
}

void World::end_move(uint16_t slot, uint32_t configuration) {
  for (cluster::SlotRun& run : pool().slots) {
    if (run.first != slot || run.phase != cluster::SlotPhase::kJoint) continue;
    if (run.configuration != configuration) return;
    if (is_recovering_ && !pool().replica_sets[run.next].has_majority()) return;
    ++counts_[Count::kMovesEnded];
    note("slot " + std::to_string(slot) + " has moved");
    ++run.configuration;
    run.phase = cluster::SlotPhase::kStable;
    run.replica_set = std::exchange(run.next, cluster::SlotRun::kNowhere);
    return publish();
  }
}

/// Flushes the backend, or restarts it empty or with old data. Its places stay vacant until they
/// are filled again.
void World::lose_memory(uint32_t index, bool must_load_file) {
  if (!all_places_filled() || are_swapped_ || is_recovering_) return;
  if (!map_.backends.at(cluster::BackendSerial{index + 1}).incarnation) return;  // not admitted
  ++counts_[Count::kMemoryLost];
  const uint64_t kind = must_load_file ? 1 : random_.below(3);
  if (kind == 0) {
    note("backend " + std::to_string(index) + " loses its memory");
    backends_[index].server.flush();
  } else {
    restart(index, kind == 1 ? backends_[index].disk.last_save() : nullptr);
  }
  const cluster::BackendSerial serial{index + 1};
  map_.backends.at(serial).incarnation = {};
  for (cluster::SlotReplicas& replica_set : pool().replica_sets) {
    for (cluster::SlotReplicas::Place& place : replica_set.places) {
      if (place.backend == serial) place = {};
    }
  }
  after(std::chrono::microseconds(random_.between(1000, 300'000)), [this] { publish(); });
  after(std::chrono::microseconds(random_.between(300'000, 900'000)),
        [this, index] { readmit(index); });
}

/// Cuts off another backend, so that it misses writes. This backend then loses them, most often by
/// a restart with an old file. The two return together, while a third one is cut off.
void World::lose_what_another_lacks(uint32_t index) {
  if (!all_places_filled()) return;
  const auto other = static_cast<uint32_t>((index + 1) % backends_.size());
  cut_backend(other);
  save(index);
  const int64_t some_writes_us = profile_.think_us + 8 * profile_.delay_us;
  after(std::chrono::microseconds(random_.between(1, some_writes_us)), [this, index, other] {
    if (is_calm_) return;
    lose_memory(index, random_.below(2) == 0);
    cut_backend(static_cast<uint32_t>((other + 1) % backends_.size()));
    after(1ms, [this, index, other] {
      for (Proxy& proxy : proxies_) {
        if (proxy.coordinator != nullptr)
          proxy.connections[index].up = proxy.connections[other].up = true;
      }
    });
  });
}

/// Stops two servers cleanly, and starts each at the other's address. Later an operator gives them
/// their own addresses again, and accepts their files.
void World::swap_addresses(uint32_t index) {
  const std::array pair{index, static_cast<uint32_t>((index + 1) % backends_.size())};
  const auto in_map = [this](uint32_t one) -> cluster::Backend& {
    return map_.backends.at(cluster::BackendSerial{one + 1});
  };
  if (is_recovering_) return;
  if (are_swapped_ || !in_map(pair[0]).incarnation || !in_map(pair[1]).incarnation) return;
  const auto swap = [this, pair] {
    note("backends " + std::to_string(pair[0]) + " and " + std::to_string(pair[1]) + " swap");
    std::swap(backends_[pair[0]].server, backends_[pair[1]].server);
    std::swap(backends_[pair[0]].disk, backends_[pair[1]].disk);
    are_swapped_ = !are_swapped_;
    for (const uint32_t one : pair) {
      ++backends_[one].process;
      cut_backend(one);
    }
  };
  ++counts_[Count::kSwaps];
  swap();
  if (!is_foreign(map_, in_map(pair[0]), origin_of(map_, in_map(pair[1])), 1) ||
      quorum::mutated(quorum::Mutation::kAdmitForeign)) {
    are_swapped_ = false;
    for (const uint32_t one : pair) readmit(one);
    return;
  }
  after(std::chrono::microseconds(random_.between(1000, profile_.fault_us)), [=, this] {
    swap();
    for (const uint32_t one : pair) in_map(one).run_id = run_id_of(one, backends_[one].process);
    publish();
  });
}

void World::restart(uint32_t index, const File& file) {
  Backend& backend = backends_[index];
  ++backend.process;
  if (file) {
    ++counts_[Count::kOldMemory];
    backend.server = *file;
    backend.server.set_out_of_memory(false);
  } else {
    backend.server.flush();
  }
  note("backend " + std::to_string(index) + " starts again, " + (file ? "with its file" : "empty"));
  cut_backend(index);
}

/// Returns true if the backend is the process that the group admitted, as a handshake would check.
bool World::is_expected_process(const Proxy& proxy, uint32_t backend) const {
  const cluster::ReplicaBackend* known =
      proxy.told->find_backend(cluster::BackendSerial{backend + 1});
  return (known != nullptr && known->run_id == run_id_of(backend, backends_[backend].process)) ||
         quorum::mutated(quorum::Mutation::kNoProcessCheck);
}

/// Silently drops one key on one server. Admission exists to exclude such servers.
void World::evict(uint32_t index) {
  const std::string& key = keys_[random_.below(keys_.size())].name;
  note("backend " + std::to_string(index) + " evicts " + key);
  backends_[index].server.evict(key);
}

void World::readmit(uint32_t index) {
  if (group_down_) {
    return after(100ms, [this, index] { readmit(index); });
  }
  ++counts_[Count::kReadmissions];
  note("backend " + std::to_string(index) + " is admitted again");
  Backend& backend = backends_[index];
  backend.incarnation.low += 100;
  const acceptor::Request admit{
      {cluster::PoolSerial{1}, 0, {}, {}},
      acceptor::Admit{map_.cluster, backend.server.model().incarnation(), backend.incarnation}};
  backend.server.handle(admit);
  if (has_log(backend.disk.persistence())) save(index);  // no log is older than its admission
  cluster::Backend& in_map = map_.backends.at(cluster::BackendSerial{index + 1});
  in_map.incarnation = backend.incarnation;
  in_map.run_id = run_id_of(index, backend.process);
  publish();
  fill_places();
}

/// Starts a move for each stable slot with a vacant place, to fill that place.
void World::fill_places() {
  if (is_recovering_) return follow_restarts();
  bool again = false;
  bool has_changed = false;
  for (cluster::SlotRun& run : pool().slots) {
    if (run.owner == cluster::SessionId{}) continue;
    cluster::SlotReplicas to = pool().replica_sets[run.replica_set];
    for (cluster::SlotReplicas::Place& place : to.places) {
      const bool is_one = &place < to.places.data() + to.count;
      if (!is_one || place.backend != cluster::BackendSerial{}) continue;
      for (const auto& [serial, backend] : map_.backends) {
        if (to.contains(serial) || !backend.incarnation) continue;
        place = {serial, run.configuration + 1};
        break;
      }
    }
    const bool is_whole = to == pool().replica_sets[run.replica_set];
    if (run.phase == cluster::SlotPhase::kStable && !group_down_ && !is_whole) {
      begin_move(run, to);
      has_changed = true;
    }
    again |= !is_whole || run.phase == cluster::SlotPhase::kJoint;
  }
  if (has_changed) publish();
  if (again) after(150ms, [this] { fill_places(); });
}

/// Returns zero if the backend has neither a value nor a tombstone.
base::Version World::version_at(uint32_t backend, const std::string& key) const {
  const auto& metas = backends_[backend].server.model().metas();
  const auto found = metas.find(key);
  return found == metas.end() ? base::Version{} : found->second.meta.version;
}

/// Returns true if the group lists the backend among the old or new replicas of the key's slot.
bool World::is_member(uint32_t backend, const std::string& key) const {
  const cluster::SlotView& view = table_->slot(table_->slot_of(key));
  const auto is_there = [&](const cluster::ReplicaList& replica_set) {
    return std::ranges::any_of(replica_set.all(), [&](const cluster::ReplicaList::Place& place) {
      return place.backend != cluster::kNobody &&
             cluster::number(table_->backends()[place.backend].serial) == backend + 1;
    });
  };
  return is_there(view.replica_set) ||
         (view.phase == cluster::SlotPhase::kJoint && is_there(view.next));
}

/// Returns the backend's state of a key as text, or "nothing" if it has not even a tombstone.
std::string World::state_at(uint32_t backend, const std::string& key) const {
  const test::AcceptorModel& model = backends_[backend].server.model();
  const auto found = model.metas().find(key);
  if (found == model.metas().end()) return "nothing";
  const acceptor::Meta& meta = found->second.meta;
  const std::string version = base::to_string(meta.version);
  return meta.present() ? version + " " + model.value_of(key) : version + " (deleted)";
}

/// Returns true if the backend has a tombstone of the key, and the other replicas have nothing. A
/// late request can leave such a tombstone behind the last pass. The next regular pass drops it.
bool World::is_forgotten_elsewhere(uint32_t backend, const std::string& key) const {
  for (uint32_t i = 0; i < backends_.size(); ++i) {
    if (i != backend && is_member(i, key) && state_at(i, key) != "nothing") return false;
  }
  return state_at(backend, key).ends_with(" (deleted)");
}

void World::check_members(bool are_forgotten) {
  for (const Key& key : keys_) {
    const cluster::SlotView& view = table_->slot(table_->slot_of(key.name));
    const auto wrong = [&key](const std::string& what) {
      return Violation{"after the faults, " + key.name + " " + what};
    };
    if (view.phase != cluster::SlotPhase::kStable) throw wrong("is in a slot that is still moving");
    for (const cluster::ReplicaList::Place& place : view.replica_set.all()) {
      if (place.backend == cluster::kNobody) throw wrong("lacks a replica");
    }
    std::optional<std::string> common;
    for (uint32_t i = 0; i < backends_.size(); ++i) {
      if (is_faulty(i)) continue;
      const std::string state = state_at(i, key.name);
      const auto orphan = late_writes_.find({i, key.name});
      const bool is_orphan =
          orphan != late_writes_.end() && orphan->second == version_at(i, key.name);
      if (!is_member(i, key.name)) {
        // A write that reaches a former replica after the move stays until a pass finds it. No pass
        // can wait for such a write, and no proxy reads that server.
        if (state != "nothing" && !is_orphan) {
          throw wrong("is still on backend " + std::to_string(i));
        }
        continue;
      }
      if (is_orphan && is_forgotten_elsewhere(i, key.name)) continue;
      if (!common) common = state;
      if (state != *common) throw wrong("is " + *common + ", and elsewhere " + state);
    }
    if (are_forgotten && common != "nothing") throw wrong("is not forgotten: " + *common);
  }
}

}  // namespace quorate::quorum_simulation
