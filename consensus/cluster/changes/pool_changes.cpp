// Changes of pools and backends, made by operators or by the leader after health checks.
//
// The floor: a pool keeps `min_up` places in service, unless an operator forces the change. A place
// is in service if its backend is up or a spare stands in for it. In a pool with shards, a place is
// a shard, which is in service while its primary is up or a replica can be promoted.
// The zone rule: health checks never eject the last backend that is up in a named zone, because a
// partition between zones is more likely than the failure of a whole zone. So only an operator can
// eject a backend that is alone in its zone. The rule spares no server whose shard serves without
// it.
#include <algorithm>
#include <set>

#include "consensus/base/assert.h"
#include "consensus/cluster/changes/change_steps.h"
#include "consensus/cluster/changes/prefix_lists.h"
#include "consensus/cluster/mutation.h"
#include "consensus/cluster/reconfiguration.h"

namespace quorate::cluster::steps {
namespace {

constexpr size_t kMaxAgreeingVoters = 2 * raft::kMaxVoters;

const Backend* find(const ClusterMap& map, BackendSerial serial) {
  const auto found = map.backends.find(serial);
  return found == map.backends.end() ? nullptr : &found->second;
}

const PoolSpec& spec_of(const ClusterMap& map, const Backend& backend) {
  return map.pools.at(backend.pool).spec;
}

std::string name_of(const ClusterMap& map, const Backend& backend) {
  return spec_of(map, backend).name + "/" + backend.spec.name;
}

Verdict conflict(const ClusterMap& map, const Backend& backend, const std::string& why) {
  return refuse(RefusalKind::kConflict, name_of(map, backend) + " " + why);
}

// ---- Spares.

/// Returns a free spare that is up, preferably in the zone of `target`, or nullptr.
Backend* free_spare(ClusterMap& map, const Backend& target) {
  Backend* best = nullptr;
  for (auto& [serial, backend] : map.backends) {
    if (backend.pool != target.pool || !backend.spec.spare) continue;
    if (backend.state != BackendState::kUp || backend.stands_in_for != BackendSerial{}) continue;
    const bool same_zone = backend.spec.zone == target.spec.zone;
    if (same_zone) return &backend;
    if (best == nullptr) best = &backend;
  }
  return best;
}

bool needs_stand_in(const ClusterMap& map, const Backend& backend) {
  const PoolSpec& spec = spec_of(map, backend);
  return backend.state == BackendState::kEjected && !backend.spec.spare &&
         spec.on_eject == OnEject::kSpare && !spec.is_quorum();
}

/// Releases stand-ins that are no longer needed or usable, then assigns spares to vacant places.
void assign_spares(ClusterMap& map, PoolSerial pool) {
  for (auto& [serial, backend] : map.backends) {
    if (backend.pool != pool || backend.stands_in_for == BackendSerial{}) continue;
    const Backend* target = find(map, backend.stands_in_for);
    const bool able = backend.spec.spare && backend.state == BackendState::kUp;
    const bool needed = target != nullptr && needs_stand_in(map, *target);
    if (!able || !(needed || mutated(Mutation::kKeepStandIn))) backend.stands_in_for = {};
  }
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool != pool || !needs_stand_in(map, backend)) continue;
    if (map.stand_in_of(serial) != nullptr) continue;
    Backend* spare = free_spare(map, backend);
    if (spare != nullptr) spare->stands_in_for = serial;
  }
}

// ---- Floor and zone.

size_t places_in_service(const ClusterMap& map, PoolSerial pool) {
  if (const std::vector<Shard>& shards = map.pools.at(pool).shards; !shards.empty()) {
    return static_cast<size_t>(std::ranges::count_if(shards, [&](const Shard& shard) {
      const BackendState state = map.backends.at(shard.primary.backend).state;
      return state == BackendState::kUp || state == BackendState::kDraining ||
             has_failover_target(map, shard);
    }));
  }
  return static_cast<size_t>(std::ranges::count_if(map.backends, [&](const auto& entry) {
    const Backend& backend = entry.second;
    if (backend.pool != pool || backend.spec.spare) return false;
    return backend.state == BackendState::kUp || map.stand_in_of(backend.serial) != nullptr;
  }));
}

/// Returns the number of places that would be in service with `backend` in `state`.
size_t places_after(const ClusterMap& map, const Backend& backend, BackendState state) {
  // Try the change on a copy of the pool, because the result depends on the assignment of spares.
  ClusterMap after;
  after.pools.emplace(backend.pool, map.pools.at(backend.pool));
  for (const auto& [serial, other] : map.backends) {
    if (other.pool == backend.pool) after.backends.emplace(serial, other);
  }
  after.backends.at(backend.serial).state = state;
  assign_spares(after, backend.pool);
  return places_in_service(after, backend.pool);
}

Verdict check_floor(const ClusterMap& map, const Backend& backend, BackendState state) {
  const size_t after = places_after(map, backend, state);
  // An idle spare, or a backend that is already down, does not reduce the count.
  if (after >= places_in_service(map, backend.pool)) return std::nullopt;
  const PoolSpec& spec = spec_of(map, backend);
  if (after >= spec.min_up || mutated(Mutation::kForgetFloor)) return std::nullopt;
  const std::string left =
      after == 0 ? "no backend" : "only " + std::to_string(after) + " of the backends";
  return refuse(RefusalKind::kFloor, left + " of " + spec.name + " would be left without " +
                                         backend.spec.name +
                                         " (min_up = " + std::to_string(spec.min_up) + ")");
}

/// Refuses if the pool would have fewer backends than replicas without `backend`.
Verdict check_replicas(const ClusterMap& map, const Backend& backend) {
  const PoolSpec& spec = spec_of(map, backend);
  if (!spec.is_quorum() || backend.spec.spare) return std::nullopt;
  const auto others = std::ranges::count_if(map.backends, [&](const auto& entry) {
    const Backend& other = entry.second;
    return other.pool == backend.pool && other.serial != backend.serial && !other.spec.spare &&
           other.state != BackendState::kDraining && other.state != BackendState::kRemoved;
  });
  if (others >= spec.replicas) return std::nullopt;
  return refuse(RefusalKind::kFloor, "without " + name_of(map, backend) + " the pool would have " +
                                         std::to_string(others) + " backends for " +
                                         std::to_string(spec.replicas) +
                                         " replicas: add a backend first");
}

/// Refuses if a slot would lose its majority without `backend`.
Verdict check_majorities(const ClusterMap& map, const Backend& backend) {
  const Pool& pool = map.pools.at(backend.pool);
  const auto serving = [&](const SlotReplicas& replica_set, BackendSerial without) {
    return std::ranges::count_if(replica_set.all(), [&](const SlotReplicas::Place& place) {
      if (place.backend == BackendSerial{} || place.backend == without) return false;
      const Backend& member = map.backends.at(place.backend);
      return member.incarnation && member.state != BackendState::kEjected;
    });
  };
  uint32_t lost = 0;
  const auto is_lost = [&](uint16_t set) {
    const SlotReplicas& replica_set = pool.replica_sets[set];
    const auto majority = replica_set.count / 2 + 1;
    return serving(replica_set, {}) >= majority && serving(replica_set, backend.serial) < majority;
  };
  for (const SlotRun& run : pool.slots) {
    const bool moves = run.phase == SlotPhase::kJoint;
    if (is_lost(run.replica_set) || (moves && is_lost(run.next))) lost += run.count;
  }
  if (lost == 0) return std::nullopt;
  return refuse(RefusalKind::kFloor,
                "without " + name_of(map, backend) + ", " + std::to_string(lost) +
                    " slots would have no majority and would refuse reads and writes");
}

Verdict check_zone(const ClusterMap& map, const Backend& backend) {
  if (backend.spec.zone.empty() || backend.spec.spare) return std::nullopt;
  const Shard* shard = shard_of(map, backend);
  if (shard != nullptr && (!is_primary(map, backend) || has_failover_target(map, *shard)))
    return std::nullopt;
  const bool another = std::ranges::any_of(map.backends, [&](const auto& entry) {
    const Backend& other = entry.second;
    return other.pool == backend.pool && other.serial != backend.serial && !other.spec.spare &&
           other.spec.zone == backend.spec.zone && other.state == BackendState::kUp;
  });
  if (another || mutated(Mutation::kForgetZone)) return std::nullopt;
  return refuse(
      RefusalKind::kZone,
      name_of(map, backend) + " is the last backend that is up in zone " + backend.spec.zone);
}

Verdict check_agreeing_voters(Cause cause, const std::vector<MemberId>& agreeing_voters) {
  if (agreeing_voters.size() > kMaxAgreeingVoters)
    return refuse(RefusalKind::kInvalid, "too many agreeing voters");
  if (cause == Cause::kEvidence && agreeing_voters.empty()) {
    return refuse(RefusalKind::kInvalid, "an automatic change needs a voter that agrees");
  }
  const bool ascending =
      std::ranges::adjacent_find(agreeing_voters, std::greater_equal<>()) == agreeing_voters.end();
  if (!ascending) return refuse(RefusalKind::kInvalid, "the agreeing voters are not sorted");
  return std::nullopt;
}

// ---- Adding.

bool has_room(const ClusterMap& map, size_t backends) {
  return map.backends.size() + backends <= kMaxBackends && backends < UINT32_MAX - map.next_backend;
}

/// Updates a backend's spec. A new address means a new server, so the health history is reset.
void redefine(Backend& backend, const BackendSpec& spec) {
  if (backend.spec.address != spec.address) {
    backend.run_id.clear();
    backend.flaps = 0;
    if (backend.state == BackendState::kEjected) backend.state = BackendState::kUp;
    backend.by_operator = false;
  }
  if (backend.spec.spare != spec.spare) backend.stands_in_for = {};
  backend.spec = spec;
}

/// Refuses the first shards of a pool while a backend drains: as a primary it would own keys again.
Verdict check_none_drains(const ClusterMap& map, PoolSerial pool) {
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool != pool || backend.state != BackendState::kDraining) continue;
    return conflict(map, backend, "is draining: remove it first, or make it ready");
  }
  return std::nullopt;
}

/// Refuses if a pool with shards would lose a primary, or a server would become another one.
Verdict check_servers_of_shards(const ClusterMap& map, const Pool& pool, const DefinePool& change) {
  if (pool.shards.empty() && !needs_shards(change.spec, change.backends)) return std::nullopt;
  if (auto problem = shards_problem(change.spec, change.backends)) {
    return refuse(RefusalKind::kInvalid, *problem);
  }
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool != pool.serial || backend.state == BackendState::kRemoved) continue;
    const auto named = std::ranges::find(change.backends, backend.spec.name, &BackendSpec::name);
    if (named == change.backends.end()) {
      if (is_primary(map, backend))
        return conflict(map, backend, "is the primary of its shard: drain it first");
    } else if (named->address != backend.spec.address ||
               shard_name_of(*named) != shard_name_of(backend.spec)) {
      return conflict(map, backend, "belongs to a shard: replace it with a new backend");
    }
  }
  return pool.shards.empty() ? check_none_drains(map, pool.serial) : std::nullopt;
}

Verdict check_redefinition(const ClusterMap& map, const Pool& pool, const DefinePool& change) {
  const PoolSpec& before = pool.spec;
  const PoolSpec& after = change.spec;
  const bool is_fixed = before.is_quorum() || after.is_quorum();
  if (before.protocol != after.protocol || (is_fixed && before.consistency != after.consistency)) {
    return refuse(RefusalKind::kConflict, "protocol and consistency of pool " + before.name +
                                              " cannot change: create a new pool");
  }
  if (before.mac_key_id != after.mac_key_id) {
    return refuse(RefusalKind::kConflict,
                  "the mac_key of pool " + before.name + " cannot change: create a new pool");
  }
  // In a cluster, the pool keeps its policies, whatever the definition says.
  if (auto problem = refusal_of_lists(after, before.policies); problem && !map.members.empty())
    return refuse(RefusalKind::kInvalid, *problem);
  if (!before.is_quorum()) return check_servers_of_shards(map, pool, change);
  if (before.placement != after.placement) {
    return refuse(RefusalKind::kConflict, "the placement of a quorum pool cannot change");
  }
  // In a quorum pool, changes of weights, zones and the replica count are made by moving slots.
  auto places = std::ranges::count(change.backends, false, &BackendSpec::spare);
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool != pool.serial || backend.state == BackendState::kRemoved) continue;
    const auto named = std::ranges::find(change.backends, backend.spec.name, &BackendSpec::name);
    if (named == change.backends.end()) {
      return conflict(map, backend, "holds replicas: drain and remove it first");
    }
    if (named->address != backend.spec.address || named->spare != backend.spec.spare) {
      return conflict(map, backend, "holds replicas: replace it with a new backend");
    }
    if (backend.state == BackendState::kDraining && !backend.spec.spare) --places;
  }
  if (after.replicas > before.replicas && places < after.replicas) {
    return refuse(RefusalKind::kFloor, "pool " + before.name + " has " + std::to_string(places) +
                                           " backends for " + std::to_string(after.replicas) +
                                           " replicas: add backends first");
  }
  return std::nullopt;
}

/// Returns true if some key has another owner in `after`. With `for_good`, an ejection is no
/// change.
bool moves_keys(const PoolView& before, const PoolView& after, bool for_good = false) {
  const auto nodes_of = [&](const PoolView& view) {
    std::vector<std::pair<std::string_view, uint32_t>> ring;
    for (const BackendView& one : view.nodes) {
      if (one.node.on_ring || (for_good && one.state == BackendState::kEjected))
        ring.emplace_back(one.node.name, one.node.weight);
    }
    return ring;
  };
  return !before.nodes.empty() &&
         (before.spec != after.spec || nodes_of(before) != nodes_of(after));
}

}  // namespace

BackendSerial add_backend(ClusterMap& map, PoolSerial pool, const BackendSpec& spec,
                          BackendState state) {
  std::erase_if(map.backends, [&](const auto& entry) {
    const Backend& backend = entry.second;
    return backend.pool == pool && backend.state == BackendState::kRemoved &&
           backend.spec.name == spec.name;
  });
  const BackendSerial serial{map.next_backend++};
  Backend& backend = map.backends[serial];
  backend.serial = serial;
  backend.pool = pool;
  backend.spec = spec;
  backend.state = state;
  return serial;
}

uint64_t settle_ring(ClusterMap& map, PoolSerial serial, const PoolView& before) {
  Pool& pool = map.pools.at(serial);
  settle_shards(map, pool);
  assign_spares(map, serial);
  const PoolView after = view_of(map, pool);
  if (after == before || mutated(Mutation::kForgetEpoch)) return pool.epoch;
  if (moves_keys(before, after)) raise_fences(pool);
  pool.epoch = mutated(Mutation::kEpochOfPoolOnly) ? pool.epoch + 1 : map.epoch + 1;
  map.epoch = std::max(map.epoch, pool.epoch);
  // In other pools, an ejected node that is off the ring belongs to a migration, and owns no key.
  const bool rehashes = pool.spec.on_eject == OnEject::kRehash;
  if (map.cluster_version >= 3 && !pool.spec.is_quorum() && moves_keys(before, after, rehashes))
    pool.orphans = {.since = pool.epoch};
  return pool.epoch;
}

// ---- Pools.

Verdict check(const ClusterMap& map, const DefinePool& change) {
  if (auto problem = problem_with(change.spec)) return refuse(RefusalKind::kInvalid, *problem);
  if (auto problem = problem_with(change.spec.placement, change.backends)) {
    return refuse(RefusalKind::kInvalid, *problem);
  }
  const Pool* pool = map.find_pool(change.spec.name);
  if (pool == nullptr && (map.pools.size() >= kMaxPools || map.next_pool == UINT32_MAX)) {
    return refuse(RefusalKind::kLimit, "there are too many pools");
  }
  if (pool != nullptr && change.only_if_absent) {
    return refuse(RefusalKind::kConflict, "pool " + change.spec.name + " already exists");
  }
  if (!has_room(map, change.backends.size())) {
    return refuse(RefusalKind::kLimit, "there are too many backends");
  }
  if (pool != nullptr) {
    if (Verdict refusal = check_redefinition(map, *pool, change)) return refusal;
  }
  if (!needs_shards(change.spec, change.backends)) return std::nullopt;
  if (auto problem = shards_problem(change.spec, change.backends)) {
    return refuse(RefusalKind::kInvalid, *problem);
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const DefinePool& change) {
  const Pool* known = map.find_pool(change.spec.name);
  const bool created = known == nullptr;
  const PoolSerial serial = created ? PoolSerial{map.next_pool++} : known->serial;
  if (created) {
    Pool& pool = map.pools[serial];
    pool.serial = serial;
    pool.spec = change.spec;
    pool.epoch = ++map.epoch;
    note_plain_text(map, pool);
  }
  // A quorum pool's backends count only once they are admitted.
  const bool first_up = created && !change.spec.is_quorum();
  const PoolSpec& before = map.pools.at(serial).spec;
  const bool is_stronger =
      change.spec.consistency > before.consistency || change.spec.prefixes != before.prefixes;
  for (auto& [other, holder] : map.pools) {
    // A proxy with the old prefix rules writes to the servers of the pools that they name.
    if (change.spec.prefixes != before.prefixes &&
        std::ranges::count(before.prefixes, holder.spec.name, &PrefixRule::pool) > 0) {
      raise_fences(holder);
    }
  }
  const uint64_t epoch = change_ring(map, serial, [&] {
    // Only SetPolicies changes the policies of a cluster. A proxy that is alone follows its file.
    PoolSpec next = change.spec;
    if (!map.members.empty()) next.policies = before.policies;
    map.pools.at(serial).spec = std::move(next);
    std::set<std::string_view> named;
    for (const BackendSpec& spec : change.backends) {
      named.insert(spec.name);
      const Backend* backend = map.find_backend(serial, spec.name);
      if (backend != nullptr) {
        redefine(map.backends.at(backend->serial), spec);
      } else {
        add_backend(map, serial, spec, first_up ? BackendState::kUp : BackendState::kJoining);
      }
    }
    std::erase_if(map.backends, [&](const auto& entry) {
      const Backend& backend = entry.second;
      return backend.pool == serial && backend.state != BackendState::kRemoved &&
             !named.contains(backend.spec.name);
    });
  });
  Pool& pool = map.pools.at(serial);
  if (created && change.spec.is_quorum()) lay_out_slots(map, pool);
  for (Shard& shard : pool.shards) {
    // Without replicas a shard is never opened, and serves at once.
    const bool is_new = (created || shard.is_new) && has_shard_replicas(change.spec.consistency);
    // A SetShard that is on its way must not make the shard new again.
    if (std::exchange(shard.is_new, is_new) && !is_new) ++shard.index;
  }
  if (is_stronger) raise_fences(pool);
  return {number(serial), epoch};
}

Verdict check(const ClusterMap& map, const RemovePool& change) {
  if (!map.pools.contains(change.pool)) return no_such("pool");
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const RemovePool& change) {
  std::erase_if(map.backends, [&](const auto& entry) { return entry.second.pool == change.pool; });
  const std::string& name = map.pools.at(change.pool).spec.name;
  std::erase_if(map.busy_scripts, [&](const BusyScripts& one) { return one.pool == name; });
  map.pools.erase(change.pool);
  return {number(change.pool), 0};
}

// ---- Backends.

Verdict check(const ClusterMap& map, const AddBackend& change) {
  const auto pool = map.pools.find(change.pool);
  if (pool == map.pools.end()) return no_such("pool");
  if (const Backend* known = map.find_backend(change.pool, change.spec.name)) {
    return conflict(map, *known, "already exists");
  }
  if (!has_room(map, 1)) {
    return refuse(RefusalKind::kLimit, "there are too many backends");
  }
  std::vector<BackendSpec> all = specs_of_backends(map, change.pool);
  all.push_back(change.spec);
  if (auto problem = problem_with(pool->second.spec.placement, all)) {
    return refuse(RefusalKind::kInvalid, *problem);
  }
  if (pool->second.shards.empty() && !needs_shards(pool->second.spec, all)) return std::nullopt;
  if (auto problem = shards_problem(pool->second.spec, all)) {
    return refuse(RefusalKind::kInvalid, *problem);
  }
  return pool->second.shards.empty() ? check_none_drains(map, change.pool) : std::nullopt;
}

namespace {

/// Refuses if the pool may not have a backend at this address, because one other than `self` has
/// it.
Verdict check_address(const ClusterMap& map, const PoolSpec& pool, const std::string& address,
                      const Backend* self = nullptr) {
  for (const auto& [serial, other] : map.backends) {
    if (other.state == BackendState::kRemoved || other.spec.address != address) continue;
    if (&other == self) continue;
    if (!keeps_copies(pool.consistency) && !keeps_copies(spec_of(map, other).consistency)) continue;
    return conflict(map, other, "already has this address: each replica needs its own server");
  }
  return std::nullopt;
}

}  // namespace

Verdict advise(const ClusterMap& map, const DefinePool& change) {
  const Pool* pool = map.find_pool(change.spec.name);
  for (const BackendSpec& spec : change.backends) {
    const Backend* known = pool == nullptr ? nullptr : map.find_backend(pool->serial, spec.name);
    const bool is_as_before = known != nullptr && known->spec.address == spec.address &&
                              pool->spec.consistency == change.spec.consistency;
    if (is_as_before) continue;
    if (Verdict refusal = check_address(map, change.spec, spec.address, known)) return refusal;
  }
  return pool != nullptr ? advise_on_rules(map, *pool, change.spec) : std::nullopt;
}

Verdict advise(const ClusterMap& map, const AddBackend& change) {
  const PoolSpec& pool = map.pools.at(change.pool).spec;
  if (pool.is_quorum() && change.spec.spare) {
    return refuse(RefusalKind::kInvalid, "a quorum pool cannot have spares");
  }
  return check_address(map, pool, change.spec.address);
}

Applied carry_out(ClusterMap& map, const AddBackend& change) {
  BackendSerial serial{};
  const uint64_t epoch = change_ring(map, change.pool, [&] {
    serial = add_backend(map, change.pool, change.spec, BackendState::kJoining);
  });
  return {number(serial), epoch};
}

Verdict check(const ClusterMap& map, const EjectBackend& change) {
  const Backend* backend = find(map, change.backend);
  if (backend == nullptr) return no_such("backend");
  if (Verdict refusal = check_agreeing_voters(change.cause, change.agreeing_voters)) return refusal;
  const bool by_operator = change.cause != Cause::kEvidence;
  if (backend->state == BackendState::kEjected && by_operator && !backend->by_operator) {
    return std::nullopt;  // the backend now stays ejected until `backend ready`
  }
  if (!is_in_service(map, *backend)) {
    return conflict(map, *backend, std::string("is ") + to_string(backend->state));
  }
  if (!by_operator && spec_of(map, *backend).detection.count == 0) {
    return conflict(map, *backend, "is in a pool with automatic ejection turned off");
  }
  if (change.cause == Cause::kOperatorForced) return std::nullopt;
  if (Verdict refusal = check_floor(map, *backend, BackendState::kEjected)) return refusal;
  return by_operator ? std::nullopt : check_zone(map, *backend);
}

Verdict advise(const ClusterMap& map, const EjectBackend& change) {
  if (change.cause != Cause::kOperator) return std::nullopt;
  return check_majorities(map, map.backends.at(change.backend));
}

Applied carry_out(ClusterMap& map, const EjectBackend& change) {
  Backend& backend = map.backends.at(change.backend);
  const bool by_operator = change.cause != Cause::kEvidence;
  const uint64_t epoch = change_ring(map, backend.pool, [&] {
    backend.state = BackendState::kEjected;
    backend.by_operator = by_operator;
    backend.stands_in_for = {};
  });
  if (!by_operator && backend.flaps < UINT32_MAX) {
    backend.flaps = change.was_steady ? 1 : backend.flaps + 1;
  }
  return {number(change.backend), epoch};
}

Verdict check(const ClusterMap& map, const ReadyBackend& change) {
  const Backend* backend = find(map, change.backend);
  if (backend == nullptr) return no_such("backend");
  if (Verdict refusal = check_agreeing_voters(change.cause, change.agreeing_voters)) return refusal;
  const bool waits =
      backend->state == BackendState::kEjected || backend->state == BackendState::kJoining;
  const bool only_clears = backend->state == BackendState::kUp && backend->is_faulty() &&
                           change.cause != Cause::kEvidence;
  if (!waits && !only_clears && backend->state != BackendState::kDraining) {
    return conflict(map, *backend, std::string("is ") + to_string(backend->state));
  }
  const bool is_quorum_pool = spec_of(map, *backend).is_quorum();
  if (is_quorum_pool && !backend->incarnation) {
    return conflict(map, *backend, "is not admitted yet");
  }
  if (change.cause != Cause::kEvidence) return std::nullopt;
  if (backend->by_operator || backend->state == BackendState::kDraining) {
    return conflict(map, *backend, "was taken out by an operator");
  }
  if (is_quorum_pool && backend->state == BackendState::kJoining &&
      !holds_its_slots(map, *backend)) {
    return conflict(map, *backend, "must finish its resync first");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const ReadyBackend& change) {
  Backend& backend = map.backends.at(change.backend);
  const uint64_t epoch = change_ring(map, backend.pool, [&] {
    backend.state = BackendState::kUp;
    backend.by_operator = false;
  });
  if (backend.is_faulty() && change.cause != Cause::kEvidence) {
    backend.evidence = {};
    ++backend.evidence_cleared;
  }
  return {number(change.backend), epoch};
}

Verdict check(const ClusterMap& map, const DrainBackend& change) {
  const Backend* backend = find(map, change.backend);
  if (backend == nullptr) return no_such("backend");
  if (backend->state == BackendState::kDraining || backend->state == BackendState::kRemoved) {
    return conflict(map, *backend, std::string("is ") + to_string(backend->state));
  }
  if (is_primary(map, *backend)) {
    if (backend->state == BackendState::kUp && has_failover_target(map, *shard_of(map, *backend))) {
      return std::nullopt;
    }
    return conflict(
        map, *backend,
        backend->state == BackendState::kUp
            ? "is the primary of its shard, and no replica is in sync"
            : std::string("is the primary of its shard, and is ") + to_string(backend->state));
  }
  if (change.force) return std::nullopt;
  if (Verdict refusal = check_replicas(map, *backend)) return refusal;
  return check_floor(map, *backend, BackendState::kDraining);
}

Applied carry_out(ClusterMap& map, const DrainBackend& change) {
  Backend& backend = map.backends.at(change.backend);
  const uint64_t epoch = change_ring(map, backend.pool, [&] {
    backend.state = BackendState::kDraining;
    backend.by_operator = false;
    backend.stands_in_for = {};
  });
  return {number(change.backend), epoch};
}

Verdict check(const ClusterMap& map, const RemoveBackend& change) {
  const Backend* backend = find(map, change.backend);
  if (backend == nullptr) return no_such("backend");
  if (backend->state == BackendState::kUp) {
    return conflict(map, *backend, "is up: drain or eject it first");
  }
  if (is_primary(map, *backend))
    return conflict(map, *backend, "is still the primary of its shard");
  if (const uint32_t slots = slots_with(map.pools.at(backend->pool), change.backend); slots > 0) {
    return conflict(map, *backend,
                    "holds replicas of " + std::to_string(slots) + " slots: drain it first");
  }
  if (may_have_the_rest(map.pools.at(backend->pool), change.backend)) {
    return conflict(map, *backend,
                    "may have the only copy of some keys: run quorate pool recover first "
                    "(--without gives that copy up)");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const RemoveBackend& change) {
  Backend& backend = map.backends.at(change.backend);
  const PoolSerial pool = backend.pool;
  const uint64_t epoch = change_ring(map, pool, [&] {
    if (backend.state == BackendState::kRemoved) {
      map.backends.erase(change.backend);
      return;
    }
    backend.state = BackendState::kRemoved;
    backend.by_operator = false;
    forget_former(map.pools.at(pool), change.backend);
  });
  return {number(change.backend), epoch};
}

/// Returns true if the backend has never held data: it was never admitted, and no ThawSlots (which
/// raises configurations) has recovered a slot from it.
bool is_new(const ClusterMap& map, const Backend& backend) {
  const Pool& pool = map.pools.at(backend.pool);
  return !backend.incarnation && std::ranges::all_of(pool.slots, [&](const SlotRun& run) {
    if (run.configuration == 1) return true;
    return !pool.replica_sets[run.replica_set].contains(backend.serial) &&
           (run.next == SlotRun::kNowhere || !pool.replica_sets[run.next].contains(backend.serial));
  });
}

/// Records that the backend has lost data. The backend does not count until it is admitted again.
void forget_memory(ClusterMap& map, Backend& backend) {
  backend.incarnation = {};
  empty_places_of(map.pools.at(backend.pool), backend.serial);
  backend.by_operator = false;
  const bool goes =
      backend.state == BackendState::kRemoved || backend.state == BackendState::kDraining;
  if (!goes) backend.state = BackendState::kJoining;
}

Verdict check(const ClusterMap& map, const NoteIdentity& change) {
  const Backend* backend = find(map, change.backend);
  if (backend == nullptr) return no_such("backend");
  if (!is_name(change.run_id)) return refuse(RefusalKind::kInvalid, "invalid run_id");
  if (backend->run_id != change.expected_run_id || backend->run_id == change.run_id) {
    return conflict(map, *backend, "now has run_id \"" + backend->run_id + "\"");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const NoteIdentity& change) {
  Backend& backend = map.backends.at(change.backend);
  const bool another =
      !backend.run_id.empty() && spec_of(map, backend).is_quorum() && !is_new(map, backend);
  backend.run_id = change.run_id;
  // The ring does not depend on a run_id, and a start notes that of every backend.
  const uint64_t epoch = another
                             ? change_ring(map, backend.pool, [&] { forget_memory(map, backend); })
                             : map.pools.at(backend.pool).epoch;
  return {number(change.backend), epoch};
}

Verdict check(const ClusterMap& map, const AdmitBackend& change) {
  const Backend* backend = find(map, change.backend);
  if (backend == nullptr) return no_such("backend");
  if (!change.incarnation) return refuse(RefusalKind::kInvalid, "the incarnation must not be zero");
  if (!spec_of(map, *backend).is_quorum()) {
    return conflict(map, *backend, "needs no admission: its pool has no replicas");
  }
  if (backend->state == BackendState::kRemoved) return conflict(map, *backend, "is removed");
  if (backend->incarnation != change.expected) {
    return conflict(map, *backend, "was admitted or dismissed in the meantime");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const AdmitBackend& change) {
  Backend& backend = map.backends.at(change.backend);
  const uint64_t epoch = change_ring(map, backend.pool, [&] {
    Pool& pool = map.pools.at(backend.pool);
    // An admitted backend starts empty.
    if (backend.incarnation) empty_places_of(pool, change.backend);
    forget_former(pool, change.backend);
    backend.incarnation = change.incarnation;
    // A backend that has held its places since the pool's creation has lost no write. Every other
    // backend must resync first.
    const bool first = backend.state == BackendState::kJoining;
    if (first && slots_with(pool, change.backend) > 0) backend.state = BackendState::kUp;
  });
  return {number(change.backend), epoch};
}

Verdict check(const ClusterMap& map, const DismissBackend& change) {
  const Backend* backend = find(map, change.backend);
  if (backend == nullptr) return no_such("backend");
  if (backend->incarnation != change.expected) {
    return conflict(map, *backend, "was admitted or dismissed in the meantime");
  }
  if (!change.expected && !has_places(map.pools.at(backend->pool), change.backend)) {
    return conflict(map, *backend, "is not admitted and holds no replicas");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const DismissBackend& change) {
  Backend& backend = map.backends.at(change.backend);
  const uint64_t epoch = change_ring(map, backend.pool, [&] {
    forget_memory(map, backend);
    Pool& pool = map.pools.at(backend.pool);
    if (change.expected) note_gaps(pool, change.backend);
    if (change.for_good) forget_former(pool, change.backend);
  });
  return {number(change.backend), epoch};
}

}  // namespace quorate::cluster::steps
