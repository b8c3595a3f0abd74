// Changes that define a pool or add a backend, and settle_ring(), which follows every change of a
// pool's backends. backend_changes.cpp takes backends out of service, and puts them back.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "consensus/base/format.h"
#include "consensus/cluster/changes/change_steps.h"
#include "consensus/cluster/changes/prefix_lists.h"
#include "consensus/cluster/mutation.h"

namespace quorate::cluster::steps {
namespace {

Verdict check_room(const ClusterMap& map, size_t backends) {
  if (map.backends.size() + backends <= kMaxBackends && backends < UINT32_MAX - map.next_backend)
    return std::nullopt;
  return refuse(RefusalKind::kLimit, "there are too many backends");
}

/// Updates a backend's spec. A new address means a new server, so the health history is reset.
void redefine(Backend& backend, const BackendSpec& spec) {
  if (backend.spec.address != spec.address) {
    backend.run_id.clear();
    backend.flaps = 0;
    backend.data_id = 0;
    if (backend.state == BackendState::kEjected) backend.state = BackendState::kUp;
    backend.by_operator = backend.refuses_data_id = false;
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
  for (const Backend* backend : map.backends_in(pool.serial)) {
    const auto named = std::ranges::find(change.backends, backend->spec.name, &BackendSpec::name);
    if (named == change.backends.end()) {
      if (is_primary(map, *backend))
        return conflict(map, *backend, "is the primary of its shard: drain it first");
    } else if (named->address != backend->spec.address ||
               shard_name_of(*named) != shard_name_of(backend->spec)) {
      return conflict(map, *backend, "belongs to a shard: replace it with a new backend");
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
  for (const Backend* backend : map.backends_in(pool.serial)) {
    const auto named = std::ranges::find(change.backends, backend->spec.name, &BackendSpec::name);
    if (named == change.backends.end()) {
      return conflict(map, *backend, "holds replicas: drain and remove it first");
    }
    if (named->address != backend->spec.address || named->spare != backend->spec.spare) {
      return conflict(map, *backend, "holds replicas: replace it with a new backend");
    }
    if (backend->state == BackendState::kDraining && !backend->spec.spare) --places;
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
  ring::PlacementSpec spec = after.spec;
  if (after.nodes.size() == 1) {
    spec.sharded_prefixes = before.spec.sharded_prefixes;
    spec.default_shard = before.spec.default_shard;
  }
  return !before.nodes.empty() && (before.spec != spec || nodes_of(before) != nodes_of(after));
}

/// Records the successor of a default shard that has left the pool, so that no new node takes its
/// keys.
void settle_default_shard(const ClusterMap& map, Pool& pool) {
  ring::PlacementSpec& spec = pool.spec.placement;
  if (spec.shards_all_keys()) return;
  std::vector<ring::RingNode> nodes;
  for (const BackendView& one : view_of(map, pool).nodes) {
    if (one.node.name == spec.default_shard) return;
    nodes.push_back(one.node);
  }
  if (const auto node = ring::default_node_of(spec, nodes)) spec.default_shard = nodes[*node].name;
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
  settle_consistency(map, pool);
  settle_copies(map, pool);
  assign_spares(map, serial);
  settle_default_shard(map, pool);
  const PoolView after = view_of(map, pool);
  if (after == before || mutated(Mutation::kForgetEpoch)) return pool.epoch;
  if (moves_keys(before, after)) raise_fences(pool);
  pool.epoch = mutated(Mutation::kEpochOfPoolOnly) ? pool.epoch + 1 : map.epoch + 1;
  map.epoch = std::max(map.epoch, pool.epoch);
  // In other pools, an ejected node that is off the ring belongs to a migration, and owns no key.
  const bool rehashes = pool.spec.on_eject == OnEject::kRehash;
  if (map.cluster_version >= 3 && !pool.spec.is_quorum() && moves_keys(before, after, rehashes)) {
    pool.orphans = {.since = pool.epoch};
    if (map.cluster_version >= 4) ++pool.ring_changes;
  }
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
  if (Verdict refusal = check_room(map, change.backends.size())) return refusal;
  if (Verdict refusal = check_becoming_none(pool, change.spec)) return refusal;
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
  // The default of 0 stands for 1 or 2.
  const bool may_need_more_copies = change.spec.min_copies == 0
                                        ? before.min_copies == 1
                                        : change.spec.min_copies > std::max(before.min_copies, 1U);
  const bool is_stronger = change.spec.consistency > before.consistency ||
                           change.spec.prefixes != before.prefixes || may_need_more_copies ||
                           (before.is_becoming_none && !change.spec.is_becoming_none);
  const bool ends_none = map.cluster_version >= 4 && before.protocol == Protocol::kRedis &&
                         before.consistency == Consistency::kNone &&
                         has_shard_replicas(change.spec.consistency);
  if (change.spec.min_copies != 0 || !change.spec.has_keys_with(Consistency::kAll))
    map.pools.at(serial).predates_min_copies = false;
  for (auto& [other, holder] : map.pools) {
    // A proxy with the old prefix rules writes to the servers of the pools that they name.
    if (change.spec.prefixes != before.prefixes &&
        std::ranges::contains(before.prefixes, holder.spec.name, &PrefixRule::pool)) {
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
    const bool is_new = (created || shard.is_new) && has_shard_replicas(pool.spec.consistency);
    if (ends_none) shard.was_none = true;
    // A SetShard that is on its way must not make the shard new again.
    if (std::exchange(shard.is_new, is_new) && !is_new) ++shard.index;
  }
  settle_copies(map, pool);
  if (is_stronger) raise_fences(pool);
  return {number(serial), epoch};
}

Verdict check(const ClusterMap&, const RemovePool&) { return std::nullopt; }

Applied carry_out(ClusterMap& map, const RemovePool& change) {
  std::erase_if(map.backends, [&](const auto& entry) { return entry.second.pool == change.pool; });
  const std::string& name = map.pools.at(change.pool).spec.name;
  std::erase_if(map.busy_scripts, [&](const BusyScripts& one) { return one.pool == name; });
  map.pools.erase(change.pool);
  return {number(change.pool), 0};
}

// ---- New backends.

Verdict check(const ClusterMap& map, const AddBackend& change) {
  const Pool& pool = map.pools.at(change.pool);
  if (const Backend* known = map.find_backend(change.pool, change.spec.name)) {
    return conflict(map, *known, "already exists");
  }
  if (Verdict refusal = check_room(map, 1)) return refusal;
  std::vector<BackendSpec> all = specs_of_backends(map, change.pool);
  all.push_back(change.spec);
  if (auto problem = problem_with(pool.spec.placement, all)) {
    return refuse(RefusalKind::kInvalid, *problem);
  }
  if (pool.shards.empty() && !needs_shards(pool.spec, all)) return std::nullopt;
  if (auto problem = shards_problem(pool.spec, all)) {
    return refuse(RefusalKind::kInvalid, *problem);
  }
  return pool.shards.empty() ? check_none_drains(map, change.pool) : std::nullopt;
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

/// Refuses a min_copies that some shard cannot reach.
Verdict check_min_copies(const PoolSpec& spec, const std::vector<BackendSpec>& backends) {
  if (!spec.has_keys_with(Consistency::kAll)) return std::nullopt;
  std::map<std::string_view, size_t> servers;
  for (const BackendSpec& backend : backends) ++servers[shard_name_of(backend)];
  for (const BackendSpec& backend : backends) {
    const size_t count = servers[shard_name_of(backend)];
    if (count >= spec.min_copies) continue;
    return refuse(RefusalKind::kFloor, "min_copies is " + std::to_string(spec.min_copies) +
                                           ", but the shard of " + backend.name + " has " +
                                           base::counted(count, "server") +
                                           ", and would refuse all writes");
  }
  return std::nullopt;
}

}  // namespace

Verdict advise(const ClusterMap& map, const DefinePool& change) {
  const Pool* pool = map.find_pool(change.spec.name);
  const bool needs_more = pool == nullptr || change.spec.min_copies > pool->spec.min_copies ||
                          !pool->spec.has_keys_with(Consistency::kAll);
  if (Verdict refusal = check_min_copies(change.spec, change.backends); refusal && needs_more)
    return refusal;
  for (const BackendSpec& spec : change.backends) {
    const Backend* known = pool == nullptr ? nullptr : map.find_backend(pool->serial, spec.name);
    const bool is_as_before = known != nullptr && known->spec.address == spec.address &&
                              pool->spec.consistency == change.spec.consistency;
    if (is_as_before) continue;
    if (Verdict refusal = check_address(map, change.spec, spec.address, known)) return refusal;
  }
  if (pool == nullptr) return std::nullopt;
  if (Verdict refusal = advise_on_consistency(map, *pool, change.spec)) return refusal;
  return advise_on_rules(map, *pool, change.spec);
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
    map.backends.at(serial).replaces = change.replaces;
  });
  return {number(serial), epoch};
}

}  // namespace quorate::cluster::steps
