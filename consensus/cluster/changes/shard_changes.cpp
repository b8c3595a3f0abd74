// Changes of shards: which server has which role (SetShard), and which shards a pool has.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "consensus/base/fields.h"
#include "consensus/cluster/changes/change_steps.h"
#include "consensus/cluster/failover_mutation.h"
#include "consensus/cluster/shard_name.h"

namespace quorate::cluster::steps {
namespace {

bool is_server_of(const ClusterMap& map, const Pool& pool, const Shard& shard,
                  BackendSerial serial) {
  const auto found = map.backends.find(serial);
  if (found == map.backends.end()) return false;
  const Backend& backend = found->second;
  return backend.pool == pool.serial && backend.state != BackendState::kRemoved &&
         shard_name_of(backend.spec) == shard.name;
}

/// Forgets the replicas that have left the pool. Returns false if the primary has left.
bool forget_removed_servers(const ClusterMap& map, const Pool& pool, Shard& shard) {
  const size_t gone = std::erase_if(shard.replicas, [&](const ShardReplica& replica) {
    return !is_server_of(map, pool, shard, replica.server.backend);
  });
  if (gone > 0) ++shard.index;
  if (map.cluster_version >= 4) {
    std::erase_if(shard.unverified,
                  [&](BackendSerial one) { return !is_server_of(map, pool, shard, one); });
  }
  if (shard.find_replica(shard.failover_target) == nullptr) shard.failover_target = {};
  return is_server_of(map, pool, shard, shard.primary.backend);
}

/// A new primary needs a fence, because proxies with an old map would go on using the former one.
void fence_former_primary(const Shard& before, Shard& next) {
  if (next.since == before.since) return;
  next.fence = std::max(next.fence, next.since);
  ManagedServer* former = next.find_managed(before.primary.backend);
  // A server that an operator has named has lost its fence, also if it was never promoted.
  if (former != nullptr && (former->server == before.primary || before.primary.run_id.empty()))
    former->fence = next.fence;
  ManagedServer* primary = next.find_managed(next.primary.backend);
  if (primary == nullptr || std::exchange(primary->fence, 0) == 0 || primary == former) return;
  // The server is the primary again before it was fenced, so proxies with an older consistency may
  // still be connected. Only release 0.3.0 puts a replica with an open fence in sync.
  const ShardReplica* replica = before.find_replica(next.primary.backend);
  if (replica == nullptr || replica->stage != ReplicaStage::kInSync) {
    next.is_fencing = true;
    next.sequence_since = 0;
  }
}

/// See Shard::was_none. Only the leader knows of a lost mark, and then sets Shard::is_fencing.
void fence_proxies_of_none(const PoolSpec& spec, const Shard& before, Shard& next) {
  if (!next.was_none || !has_shard_replicas(spec.consistency)) return;
  if (next.since != before.since) next.is_fencing = true;
  if (next.is_fencing && !before.is_fencing) next.sequence_since = 0;
}

/// Records which servers leave the in-sync set. Their files may be newer than the primary's.
void note_in_sync_set(const Shard& before, Shard& next) {
  const bool is_new_term = next.since != before.since;
  for (ManagedServer& one : next.managed) {
    const BackendSerial backend = one.server.backend;
    if (before.is_in_sync_set(backend) && !next.is_in_sync_set(backend))
      one.in_sync_until = before.view;
    if (is_new_term && std::ranges::contains(before.given_up, backend)) one.in_sync_until = 0;
  }
  if (is_new_term) next.given_up.clear();
}

uint32_t min_copies_of(const ClusterMap& map, const Pool& pool, const Shard& shard,
                       const std::vector<const Backend*>& servers) {
  if (map.cluster_version < 4 || pool.predates_min_copies || pool.spec.is_becoming_none ||
      !pool.spec.has_keys_with(Consistency::kAll)) {
    return 1;
  }
  if (pool.spec.min_copies != 0) return pool.spec.min_copies;
  // A third server counts once it has been in sync beside the two others. So it stops no write of a
  // pair while it is filled, and neither does the replacement of one of the pair's servers.
  const auto staying = std::ranges::count_if(servers, [&](const Backend* one) {
    return !std::ranges::contains(servers, one->serial, &Backend::replaces);
  });
  const bool has_three = staying >= 3 && (shard.is_new || shard.copies_in_sync() >= 3);
  return has_three || (shard.min_copies > 1 && servers.size() >= 3) ? 2 : 1;
}

/// Returns false if the primary may have got writes that count since `server` was dropped, or if
/// the server may have changed.
bool stays_eligible(const ClusterMap& map, const Pool& pool, const Shard& shard,
                    const ShardServer& server) {
  if (!is_server_of(map, pool, shard, server.backend)) return false;
  // Writes of `async`, those of a proxy that is not fenced yet, and those of a migration wait for
  // no copies.
  const bool takes_writes = !shard.lacks_copies() || pool.spec.has_keys_with(Consistency::kAsync) ||
                            shard.is_fencing || pool.migration;
  if (takes_writes && !mutated(ShardMutation::kStayEligible)) return false;
  const ManagedServer* known = shard.find_managed(server.backend);
  const ShardReplica* replica = shard.find_replica(server.backend);
  return known != nullptr && known->server == server && !known->has_diverged &&
         (replica == nullptr || replica->stage != ReplicaStage::kInSync) &&
         map.backends.at(server.backend).state != BackendState::kDraining;
}

/// Returns true if a server is no longer eligible.
bool settle_eligible(const ClusterMap& map, const Pool& pool, Shard& shard) {
  return std::erase_if(shard.eligible, [&](const ShardServer& server) {
           return !stays_eligible(map, pool, shard, server);
         }) > 0;
}

/// Gives `next` what apply() derives. The replicas that have just left the in-sync set still have
/// each acknowledged write.
void carry_copies_over(const ClusterMap& map, const Pool& pool, const Shard& before, Shard& next) {
  next.min_copies = before.min_copies;
  next.eligible.clear();
  if (next.primary == before.primary && next.since == before.since &&
      next.rollbacks == before.rollbacks) {
    next.eligible = before.eligible;
    for (const ShardReplica& replica : before.replicas) {
      if (replica.stage == ReplicaStage::kInSync) next.eligible.push_back(replica.server);
    }
  }
  settle_eligible(map, pool, next);
}

}  // namespace

std::optional<std::string> problem_with(const ClusterMap& map, const Pool& pool,
                                        const Shard& shard) {
  if (std::max(shard.since, shard.fence) > shard.view) {
    return "a primary term or a fence cannot begin after the view";
  }
  if (shard.index > kMaxShardNumber || shard.view > kMaxShardNumber) {
    return "the numbers of the shard are used up";
  }
  std::set<BackendSerial> seen;
  const auto is_valid = [&](const ShardServer& server) {
    return is_server_of(map, pool, shard, server.backend) && fits(server.run_id) &&
           seen.insert(server.backend).second;
  };
  if (!is_valid(shard.primary) ||
      !std::ranges::all_of(shard.replicas, is_valid, &ShardReplica::server)) {
    return "primary and replicas must be different servers of the shard";
  }
  const auto is_known = [&](const ShardServer& server) {
    return is_server_of(map, pool, shard, server.backend) && fits(server.run_id);
  };
  if (shard.min_copies == 0 || shard.min_copies > kMaxShardServers ||
      shard.eligible.size() > kMaxShardServers || !std::ranges::all_of(shard.eligible, is_known)) {
    return "min_copies or the eligible replicas of the shard are not valid";
  }
  if (shard.failover_target != BackendSerial{} &&
      shard.find_replica(shard.failover_target) == nullptr) {
    return "only a replica can be the failover target";
  }
  const auto is_short = [](const ManagedServer& one) {
    return fits(one.server.run_id) && fits(one.address) && fits(one.removed_shard) &&
           fits(one.own_diskless_load);
  };
  const ForcedRecovery& recovery = shard.recovery;
  if (!fits(recovery.chosen.run_id) || !fits(recovery.mark.origin.pool) ||
      !fits(recovery.mark.origin.part) || !fits(recovery.stream.replid) ||
      !fits(recovery.former_stream.replid)) {
    return "the notes about the recovery of the shard are too long";
  }
  if (!fits(shard.replid) || shard.managed.size() > kMaxManaged ||
      std::max(shard.unverified.size(), shard.given_up.size()) > kMaxShardServers ||
      shard.rollbacks.size() > kRollbacksKept || !std::ranges::all_of(shard.managed, is_short)) {
    return "the notes about the servers of the shard are too long";
  }
  return std::nullopt;
}

bool needs_shards(const PoolSpec& spec, const std::vector<BackendSpec>& backends) {
  return has_shard_replicas(spec.consistency) ||
         std::ranges::any_of(backends, [](const auto& one) { return !one.shard.empty(); });
}

std::optional<std::string> shards_problem(const PoolSpec& spec,
                                          const std::vector<BackendSpec>& backends) {
  if (spec.is_quorum()) return "a quorum pool has no shards";
  if (spec.on_eject == OnEject::kSpare ||
      std::ranges::any_of(backends, std::identity(), &BackendSpec::spare)) {
    return "a pool with shards has no spares: a replica takes the place of its primary";
  }
  std::map<std::string_view, std::vector<const BackendSpec*>> shards;
  for (const BackendSpec& backend : backends) shards[shard_name_of(backend)].push_back(&backend);
  for (const auto& [name, servers] : shards) {
    if (servers.size() > kMaxShardServers) {
      return "the shard of " + servers.front()->name + " can have at most " +
             std::to_string(kMaxShardServers) + " servers";
    }
    const uint32_t weight = servers.front()->weight;
    if (std::ranges::any_of(servers, [&](const auto* one) { return one->weight != weight; })) {
      return "the servers in the shard of " + servers.front()->name + " must have the same weight";
    }
  }
  return std::nullopt;
}

namespace {

/// Gives a number to each shard from `first_new` on that is named after an address. A shard takes
/// the lowest number that no other shard uses, and a shard that returns takes its former number.
void number_shards(Pool& pool, size_t first_new) {
  if (first_new == pool.shards.size()) return;
  std::vector<std::string>& numbered = pool.numbered_shards;
  std::set<std::string_view> names;
  for (const Shard& shard : pool.shards) names.insert(shard.name);
  // A name from the file counts more than a number, so that no two shards are shown alike.
  for (size_t number = 0; number < numbered.size(); ++number) {
    if (names.contains(numbered_shard_name(number))) numbered[number].clear();
  }
  const std::set<std::string> with_number(numbered.begin(), numbered.end());
  std::vector<std::string_view> waiting;
  size_t next = 0;  // the shards that stay without a number count too: the third one is shard-2
  for (size_t i = 0; i < pool.shards.size(); ++i) {
    const std::string& name = pool.shards[i].name;
    if (with_number.contains(name)) continue;
    if (i < first_new) ++next;
    if (i >= first_new && looks_like_address(name)) waiting.push_back(name);
  }
  const auto is_taken = [&](size_t number) {
    return names.contains(numbered_shard_name(number)) ||
           (number < numbered.size() && names.contains(numbered[number]));
  };
  for (const std::string_view name : waiting) {
    while (is_taken(next)) ++next;
    if (next >= numbered.size()) numbered.resize(next + 1);
    numbered[next] = name;
  }
}

}  // namespace

void settle_shards(const ClusterMap& map, Pool& pool) {
  const std::vector<BackendSpec> backends = specs_of_backends(map, pool.serial);
  if (pool.shards.empty() && !needs_shards(pool.spec, backends)) return;
  std::erase_if(pool.shards, [&](Shard& shard) {
    if (forget_removed_servers(map, pool, shard)) return false;
    // pass_on_managed() fences the primary in the next view.
    if (map.cluster_version >= 4 && shard.is_open())
      pool.removed_view = std::max(pool.removed_view, std::min(shard.view + 1, kMaxShardNumber));
    return true;
  });
  const size_t first_new = pool.shards.size();
  std::set<std::string> names;
  for (const Shard& shard : pool.shards) names.insert(shard.name);
  for (const Backend* backend : map.backends_in(pool.serial)) {
    const std::string& name = shard_name_of(backend->spec);
    if (!names.insert(name).second) continue;
    const bool is_new =
        has_shard_replicas(pool.spec.consistency) && backend->state == BackendState::kJoining;
    // The server may have a fence from an earlier shard, and under kNone nobody writes a new mark.
    const uint32_t view = map.cluster_version >= 4                            ? pool.removed_view
                          : std::ranges::any_of(pool.shards, &Shard::is_open) ? 1
                                                                              : 0;
    Shard& shard = pool.shards.emplace_back(
        Shard{.name = name, .primary = {backend->serial}, .is_new = is_new});
    if (pool.spec.protocol == Protocol::kRedis && !has_shard_replicas(pool.spec.consistency))
      shard.view = shard.since = view;
  }
  if (map.cluster_version >= 4) number_shards(pool, first_new);
}

void settle_copies(const ClusterMap& map, Pool& pool) {
  if (pool.shards.empty()) return;
  std::map<std::string_view, std::vector<const Backend*>> servers;
  for (const Backend* backend : map.backends_in(pool.serial))
    servers[shard_name_of(backend->spec)].push_back(backend);
  for (Shard& shard : pool.shards) {
    shard.min_copies = min_copies_of(map, pool, shard, servers[shard.name]);
    // A SetShard that is on its way must not reinstate such a server.
    if (settle_eligible(map, pool, shard) && shard.index < kMaxShardNumber) ++shard.index;
  }
}

void raise_fences(Pool& pool) {
  if (pool.spec.protocol != Protocol::kRedis || !has_shard_replicas(pool.spec.consistency)) return;
  for (Shard& shard : pool.shards) {
    if (shard.is_new || std::max(shard.index, shard.view) >= kMaxShardNumber) continue;
    ++shard.index;
    shard.is_fencing = true;
    shard.sequence_since = 0;  // it has not counted all writes until the fence is complete
    shard.eligible.clear();
    if (shard.is_open()) shard.fence = ++shard.view;
  }
}

void pass_on_managed(Pool& pool, const std::string& name) {
  const Shard& removed = *pool.find_shard(name);
  for (ManagedServer one : removed.managed) {
    const auto other = std::ranges::find_if(pool.shards, [&](const Shard& shard) {
      return shard.name != name && shard.managed.size() < kMaxManaged &&
             shard.index < kMaxShardNumber;
    });
    if (other == pool.shards.end()) return;
    if (one.removed_shard.empty()) one.removed_shard = name;
    if (one.server == removed.primary) one.fence = removed.view + 1;
    other->managed.push_back(std::move(one));
    ++other->index;
  }
}

void raise_views(Pool& pool, uint32_t by) {
  const auto raised = [&](uint32_t number) {
    return static_cast<uint32_t>(std::min<uint64_t>(uint64_t{number} + by, kMaxShardNumber));
  };
  for (Shard& shard : pool.shards) {
    shard.index = raised(shard.index);
    shard.eligible.clear();
    if (shard.is_open()) shard.view = raised(shard.view);
  }
}

Verdict check(const ClusterMap& map, const SetShard& change) {
  const Pool& pool = map.pools.at(change.pool);
  const Shard& next = change.next;
  const Shard* shard = pool.find_shard(next.name);
  if (shard == nullptr) return no_such("shard");
  if (shard->index != next.index) {
    return refuse(RefusalKind::kConflict,
                  "shard " + shown_shard_name(map.pools.at(change.pool), next.name) +
                      " has changed in the meantime");
  }
  if (next.index >= kMaxShardNumber) {
    return refuse(RefusalKind::kLimit, "the numbers of the shard are used up");
  }
  if (next.view < shard->view || next.since < shard->since || next.fence < shard->fence) {
    return refuse(RefusalKind::kInvalid, "the view of a shard cannot go back");
  }
  if (auto problem = problem_with(map, pool, next)) {
    return refuse(RefusalKind::kInvalid, *problem);
  }
  const SetShard::OutsideWrites& outside = change.outside;
  if (outside.server.backend != BackendSerial{} &&
      (!is_server_of(map, pool, next, outside.server.backend) || !fits(outside.server.run_id) ||
       !fits(outside.stream) || std::max(outside.count, outside.offset) > base::kMaxFieldNumber)) {
    return refuse(RefusalKind::kInvalid, "the writes outside the shard are not valid");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const SetShard& change) {
  const uint64_t epoch = change_ring(map, change.pool, [&] {
    Shard& shard =
        *std::ranges::find(map.pools.at(change.pool).shards, change.next.name, &Shard::name);
    if (!shard.is_recovering()) {
      record_loss(map, map.pools.at(change.pool), shard, change.next);
      begin_proof(map, map.pools.at(change.pool), shard);
    }
    record_outside_writes(map, map.pools.at(change.pool), change);
    const Shard before = std::exchange(shard, change.next);
    shard.writers_known_since = before.writers_known_since;
    if (map.pools.at(change.pool).spec.protocol == Protocol::kRedis) {
      fence_former_primary(before, shard);
      fence_proxies_of_none(map.pools.at(change.pool).spec, before, shard);
      if (map.cluster_version >= 4) note_in_sync_set(before, shard);
    }
    carry_copies_over(map, map.pools.at(change.pool), before, shard);
    if (before.is_recovering()) end_recovery(map, map.pools.at(change.pool), before, shard);
    if (shard.is_open()) shard.is_new = false;
    ++shard.index;
  });
  return {number(change.pool), epoch};
}

Verdict check(const ClusterMap& map, const RemoveShard& change) {
  const Pool& pool = map.pools.at(change.pool);
  if (pool.find_shard(change.name) == nullptr) return no_such("shard");
  if (pool.shards.size() == 1) {
    return refuse(RefusalKind::kFloor, change.name + " is the last shard of " + pool.spec.name);
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const RemoveShard& change) {
  const uint64_t epoch = change_ring(map, change.pool, [&] {
    pass_on_managed(map.pools.at(change.pool), change.name);
    std::erase_if(map.backends, [&](const auto& entry) {
      const Backend& backend = entry.second;
      return backend.pool == change.pool && shard_name_of(backend.spec) == change.name;
    });
  });
  return {number(change.pool), epoch};
}

}  // namespace quorate::cluster::steps
