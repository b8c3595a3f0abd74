// The changes of a migration (migration.h), and the changes that a running migration forbids.
#include <algorithm>
#include <set>
#include <utility>

#include "consensus/base/fields.h"
#include "consensus/base/text.h"
#include "consensus/cluster/changes/change_steps.h"
#include "consensus/cluster/migration_mutation.h"

namespace quorate::cluster {
namespace steps {
namespace {

/// Returns the pool's backends that belong to a node of its ring.
std::vector<Backend*> backends_of_node(ClusterMap& map, PoolSerial pool, const std::string& node) {
  std::vector<Backend*> found;
  for (const Backend* backend : servers_of(map, pool, node))
    found.push_back(&map.backends.at(backend->serial));
  return found;
}

/// Returns the holders of `ring` that `without` lacks.
std::vector<std::string> holders_only_in(const MigrationRing& ring, const MigrationRing& without) {
  std::vector<std::string> names;
  for (const MigrationNode& node : ring.nodes) {
    if (!std::ranges::contains(without.nodes, node.holder, &MigrationNode::holder))
      names.push_back(node.holder);
  }
  return names;
}

bool has_items(const Pool& pool) { return pool.spec.protocol == Protocol::kMemcached; }

/// A memcached pool has no pause: it cuts over while it copies.
bool cuts_over(const Pool& pool, const SetMigrationState& change) {
  using enum MigrationState;
  return change.state == kCleaning &&
         pool.migration->state == (has_items(pool) ? kCopying : kPaused);
}

void raise_epoch(ClusterMap& map, Pool& pool) { pool.migration->epoch = pool.epoch = ++map.epoch; }

/// Lets `node` keep its name, its serial and so its place, and gives it the server of `holder`.
void exchange_servers(Backend& node, Backend& holder) {
  std::swap(node, holder);
  std::swap(node.serial, holder.serial);
  std::swap(node.spec.name, holder.spec.name);
}

void cut_over(ClusterMap& map, Pool& pool) {
  Migration& migration = *pool.migration;
  MigrationRing old = ring_of(map, pool);
  for (const MigrationNode& node : migration.other.nodes) {
    if (node.holder != node.name) {
      Backend& kept = *backends_of_node(map, pool.serial, node.name).front();
      Backend& holder = *backends_of_node(map, pool.serial, node.holder).front();
      exchange_servers(kept, holder);
      for (MigrationNode& before : old.nodes) {
        if (before.name == node.name) before.holder = node.holder;
      }
      for (MigrationServer& one : migration.servers) {
        BackendSerial& serial = one.server.backend;
        if (serial == kept.serial || serial == holder.serial)
          serial = serial == kept.serial ? holder.serial : kept.serial;
      }
    }
    for (Backend* backend : backends_of_node(map, pool.serial, node.name))
      backend->spec.weight = node.weight;
  }
  MigrationRing used = std::exchange(migration.other, std::move(old));
  for (MigrationNode& node : used.nodes) node.holder = node.name;
  pool.spec.placement = used.placement;
  if (map.cluster_version >= 4) ++pool.ring_changes;
  migration.off_ring = holders_only_in(migration.other, used);
  migration.state = MigrationState::kCleaning;
}

/// Ends the migration, and removes the nodes that only its other ring has.
void end_migration(ClusterMap& map, Pool& pool, bool leaves_keys) {
  const Migration ended = *pool.migration;
  change_ring(map, pool.serial, [&] {
    for (const std::string& node : ended.off_ring) {
      if (pool.find_shard(node) != nullptr) pass_on_managed(pool, node);
      for (const Backend* backend : backends_of_node(map, pool.serial, node))
        map.backends.erase(BackendSerial{backend->serial});
      settle_shards(map, pool);
    }
    pool.migration.reset();
  });
  pool.epoch = ++map.epoch;
  pool.last_migration = {ended.id, ended.state == MigrationState::kCleaning, ended.progress};
  if (!ended.cancel_reason.empty()) pool.last_migration.progress.problem = ended.cancel_reason;
  if (leaves_keys) pool.orphans = {.since = pool.epoch};
}

bool is_valid(const MigrationProgress& progress) {
  return std::max({progress.problem.size(), progress.saving.size(), progress.client_data.size()}) <=
             kMaxTextBytes &&
         std::max({progress.keys_to_scan, progress.keys_scanned, progress.keys_copied,
                   progress.keys_deleted}) <= base::kMaxFieldNumber;
}

/// Refuses unless the pool has a migration whose `field` has this value.
Verdict check_migration(const ClusterMap& map, PoolSerial serial, uint64_t Migration::* field,
                        uint64_t value) {
  const std::optional<Migration>& migration = map.pools.at(serial).migration;
  if (!migration) return no_such("migration");
  if (*migration.*field == value || mutated(MigrationMutation::kIgnoreEpoch)) return std::nullopt;
  return refuse(RefusalKind::kConflict, "the migration has changed in the meantime");
}

/// A node that joins would change the ring by itself.
Verdict check_none_joins(const ClusterMap& map, const Pool& pool) {
  for (const BackendView& one : view_of(map, pool).nodes) {
    if (one.state != BackendState::kJoining) continue;
    return refuse(RefusalKind::kConflict,
                  one.node.name + " is still joining: wait until it is up, or remove it");
  }
  return std::nullopt;
}

/// Refuses if a source or a target is no longer the one that the runner has worked on.
Verdict check_servers(const ClusterMap& map, const Pool& pool, const SetMigrationState& change) {
  if (change.servers.size() > kMaxBackends) return refuse(RefusalKind::kLimit, "too many servers");
  for (const MigrationServer& seen : change.servers) {
    const auto backend = map.backends.find(seen.server.backend);
    if (backend == map.backends.end() || backend->second.pool != pool.serial ||
        !fits(seen.server.run_id)) {
      return no_such("backend");
    }
    const Shard* shard = shard_of(map, backend->second);
    if (shard == nullptr || mutated(MigrationMutation::kIgnoreView)) continue;
    const ShardServer& primary = shard->primary;
    if (shard->view != seen.view || primary.backend != seen.server.backend ||
        (has_shard_replicas(pool.spec.consistency) &&
         !seen.server.run_id.starts_with(primary.run_id))) {
      return refuse(RefusalKind::kConflict, "shard " + shard->name + " has changed its servers");
    }
  }
  return std::nullopt;
}

/// Records, once for each of these targets, that it may lack keys which have migrated there.
void record_lost_nodes(const ClusterMap& map, Pool& pool, const std::vector<std::string>& nodes) {
  Migration& migration = *pool.migration;
  for (const std::string& node : nodes) {
    if (std::ranges::contains(migration.lost_nodes, node)) continue;
    migration.lost_nodes.push_back(node);
    const Backend& server = *server_of_node(map, pool, node);
    const Shard* shard = shard_of(map, server);
    add_loss(pool, {.shard = node,
                    .view = shard == nullptr ? 0 : shard->view,
                    .cause = LossCause::kMigration,
                    .former = {.backend = server.serial},
                    .successor = server.serial,
                    .former_address = server.spec.address,
                    .successor_address = server.spec.address,
                    .findings = {.stage = LossStage::kEstimated,
                                 .remark = "its data is older than the cutover of a migration"}});
  }
}

/// Returns true if the definition leaves each key at its server, with its consistency.
bool keeps_ring(const ClusterMap& map, const Pool& pool, const DefinePool& change) {
  PoolSpec spec = change.spec;
  spec.detection = pool.spec.detection;
  spec.min_up = pool.spec.min_up;
  spec.min_copies = pool.spec.min_copies;
  spec.policies = pool.spec.policies;
  spec.bounded_loss = pool.spec.bounded_loss;
  return spec == pool.spec && change.backends == specs_of_backends(map, pool.serial);
}

/// Returns the pool whose ring or consistency the change would alter, or nullptr.
template <class Kind>
const Pool* pool_altered_by(const ClusterMap& map, const Kind& change) {
  if constexpr (OneOf<Kind, BeginMigration, RemoveShard, AdoptServers, ReleasePool>) {
    return &map.pools.at(change.pool);
  } else if constexpr (OneOf<Kind, DrainBackend, RemoveBackend, ReadyBackend>) {
    const Backend& backend = map.backends.at(change.backend);
    const Pool& pool = map.pools.at(backend.pool);
    const bool is_node = pool.shards.empty() && backend.state != BackendState::kRemoved;
    const bool stays = OneOf<Kind, ReadyBackend> && backend.state != BackendState::kDraining;
    return is_node && !stays ? &pool : nullptr;
  } else {
    return nullptr;
  }
}

const Pool* pool_altered_by(const ClusterMap& map, const DefinePool& change) {
  const Pool* pool = map.find_pool(change.spec.name);
  return pool == nullptr || change.only_if_absent || keeps_ring(map, *pool, change) ? nullptr
                                                                                    : pool;
}

const Pool* pool_altered_by(const ClusterMap& map, const AddBackend& change) {
  const Pool& pool = map.pools.at(change.pool);
  return pool.find_shard(shard_name_of(change.spec)) != nullptr ? nullptr : &pool;
}

void begin_migration(ClusterMap& map, Pool& pool, const BeginMigration& change) {
  change_ring(map, pool.serial, [&] {
    pool.migration = Migration{.max_pause_ms = change.max_pause_ms,
                               .orphans = change.orphans,
                               .other = change.ring,
                               .off_ring = holders_only_in(change.ring, ring_of(map, pool)),
                               .skips_saves = change.skips_saves,
                               .is_forced = change.is_forced,
                               .has_one_database = change.has_one_database};
    for (const BackendSpec& spec : change.added)
      add_backend(map, pool.serial, spec, BackendState::kJoining);
  });
  raise_epoch(map, pool);
  pool.migration->id = pool.epoch;
  if (has_items(pool)) pool.migration_fence = pool.epoch;
}

/// Runs the migration on a copy of the map. Returns an error text unless the new ring results.
std::optional<std::string> trial_problem(ClusterMap map, const BeginMigration& change) {
  Pool& pool = map.pools.at(change.pool);
  begin_migration(map, pool, change);
  if (auto problem = migration_problem(map, pool)) return problem;
  for (auto& [serial, backend] : map.backends) {
    if (backend.state == BackendState::kJoining) backend.state = BackendState::kUp;
  }
  cut_over(map, pool);
  MigrationRing wanted = change.ring;
  for (MigrationNode& node : wanted.nodes) node.holder = node.name;
  if (ring_of(map, pool) != wanted) return "the backends of the pool cannot form this ring";
  if (auto problem = migration_problem(map, pool)) return problem;
  return placement_problem(map, pool);
}

}  // namespace

std::optional<std::string> migration_problem(const ClusterMap& map, const Pool& pool) {
  if (!is_valid(pool.last_migration.progress)) return "the last migration is not valid";
  if (!pool.migration) return std::nullopt;
  const Migration& migration = *pool.migration;
  if (auto why = why_no_migration(map, pool)) return "keys cannot migrate, because " + *why;
  if (migration.max_pause_ms == 0) return "the longest pause must not be zero";
  const auto exists = [&](const std::string& node) {
    return server_of_node(map, pool, node) != nullptr;
  };
  std::set<std::string> holders;
  std::vector<BackendSpec> nodes;
  for (const MigrationNode& node : migration.other.nodes) {
    if (!exists(node.name) || !exists(node.holder) || !holders.insert(node.holder).second ||
        (node.holder != node.name && !pool.shards.empty())) {
      return "node " + node.name + " of the migration has no server of its own";
    }
    nodes.push_back({.name = node.name, .address = node.name, .weight = node.weight});
  }
  if (nodes.empty() || !std::ranges::all_of(migration.off_ring, exists) ||
      !is_valid(migration.progress) || migration.epoch > map.epoch ||
      migration.cancel_reason.size() > kMaxTextBytes ||
      (migration.runner != SessionId{} && !map.sessions.contains(migration.runner))) {
    return "the migration is not valid";
  }
  return problem_with(migration.other.placement, nodes);
}

Verdict check_no_migration(const ClusterMap& map, const Change& change) {
  const Pool* pool = std::visit([&](const auto& one) { return pool_altered_by(map, one); }, change);
  if (pool == nullptr || !pool->migration) return std::nullopt;
  return refuse(RefusalKind::kConflict, "the keys of pool " + pool->spec.name +
                                            " are migrating: wait for the end, which quorate pool "
                                            "migration -p " +
                                            pool->spec.name + " shows");
}

void release_migrations(ClusterMap& map, SessionId runner) {
  for (auto& [serial, pool] : map.pools) {
    if (!pool.migration || pool.migration->runner != runner) continue;
    pool.migration->runner = {};
    if (pool.migration->is_before_cutover()) pool.migration->state = MigrationState::kCopying;
    raise_epoch(map, pool);
  }
}

void abandon_migration(ClusterMap& map, Pool& pool) {
  // The lost majority may have raised the fence at the servers.
  if (!why_no_migration(map, pool)) pool.migration_fence = pool.epoch;
  if (!pool.migration) return;
  pool.migration->cancel_reason = "the cluster was recovered by force";
  end_migration(map, pool, true);
}

Verdict check(const ClusterMap& map, const BeginMigration& change) {
  const Pool& pool = map.pools.at(change.pool);
  if (ring_of(map, pool) != change.from) {
    return refuse(RefusalKind::kConflict, "the ring has changed in the meantime");
  }
  if (pool.spec.is_becoming_none) {
    return refuse(RefusalKind::kConflict, "the pool is becoming \"none\": wait for that");
  }
  if (Verdict refusal = check_none_joins(map, pool)) return refusal;
  if (change.from.nodes.empty()) return refuse(RefusalKind::kInvalid, "no backend is on the ring");
  if (const ring::PlacementSpec& next = change.ring.placement;
      !next.shards_all_keys() &&
      !std::ranges::contains(change.ring.nodes, next.default_shard, &MigrationNode::name)) {
    return refuse(RefusalKind::kInvalid,
                  "the default shard is not on the ring: make it ready first, or remove it");
  }
  for (const MigrationNode& node : change.ring.nodes) {
    if (node.holder == node.name) continue;
    if (server_of_node(map, pool, node.holder) != nullptr ||
        !std::ranges::contains(change.from.nodes, node.name, &MigrationNode::name)) {
      return refuse(RefusalKind::kInvalid, "only a new server can replace a node of the ring");
    }
  }
  ClusterMap after = map;
  for (const BackendSpec& spec : change.added) {
    if (Verdict refusal = check(after, AddBackend{change.pool, spec})) return refusal;
    if (server_of_node(map, pool, shard_name_of(spec)) != nullptr ||
        !std::ranges::contains(change.ring.nodes, shard_name_of(spec), &MigrationNode::holder)) {
      return refuse(RefusalKind::kInvalid, spec.name + " is not a new node of the ring");
    }
    carry_out(after, AddBackend{change.pool, spec});
  }
  if (pool.shards.empty() != after.pools.at(change.pool).shards.empty()) {
    return refuse(RefusalKind::kInvalid,
                  "the pool has no replicas yet: first run quorate pool set -p " + pool.spec.name +
                      " --consistency async");
  }
  const std::optional<std::string> problem = trial_problem(map, change);
  return problem ? refuse(RefusalKind::kInvalid, *problem) : std::nullopt;
}

Verdict advise(const ClusterMap& map, const BeginMigration& change) {
  for (const BackendSpec& spec : change.added) {
    if (Verdict refusal = advise(map, AddBackend{change.pool, spec})) return refusal;
  }
  for (const BackendView& one : view_of(map, map.pools.at(change.pool)).nodes) {
    if (one.node.on_ring) continue;
    return refuse(
        RefusalKind::kConflict,
        one.node.name +
            " is drained, so its keys would stay behind: make it ready first, or remove it");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const BeginMigration& change) {
  Pool& pool = map.pools.at(change.pool);
  begin_migration(map, pool, change);
  return {pool.migration->id, pool.epoch};
}

Verdict check(const ClusterMap& map, const SetMigrationState& change) {
  using enum MigrationState;
  if (Verdict refusal = check_migration(map, change.pool, &Migration::epoch, change.epoch))
    return refusal;
  const Pool& pool = map.pools.at(change.pool);
  const Migration& migration = *pool.migration;
  if (change.runner == SessionId{} ? change.state == kPaused
                                   : !map.sessions.contains(change.runner)) {
    return no_such("session");
  }
  if (Verdict refusal = check_servers(map, pool, change)) return refusal;
  for (const std::string& node : change.lost_nodes) {
    if (migration.state != kCleaning || server_of_node(map, pool, node) == nullptr)
      return no_such("target");
  }
  if (cuts_over(pool, change)) return check_none_joins(map, pool);
  const bool is_allowed =
      migration.is_before_cutover()
          ? change.state == kCopying || (change.state == kPaused && !has_items(pool))
          : change.state == migration.state;
  if (is_allowed) return std::nullopt;
  return refuse(RefusalKind::kInvalid,
                std::string("the migration is ") + to_string(migration.state));
}

Applied carry_out(ClusterMap& map, const SetMigrationState& change) {
  Pool& pool = map.pools.at(change.pool);
  Migration& migration = *pool.migration;
  const bool is_cutover = cuts_over(pool, change);
  if (is_cutover) {
    migration.servers = change.servers;
    for (const MigrationServer& seen : change.servers) {
      const Shard* shard = shard_of(map, map.backends.at(seen.server.backend));
      if (shard == nullptr) continue;
      for (const ShardReplica& replica : shard->replicas) {
        if (replica.stage != ReplicaStage::kJoining)
          migration.servers.push_back({replica.server, seen.view});
      }
    }
    if (map.cluster_version >= 4) migration.cutover_epoch = migration.epoch;
    cut_over(map, pool);
  }
  record_lost_nodes(map, pool, change.lost_nodes);
  migration.state = change.state;
  migration.runner = change.runner;
  migration.has_copies = migration.has_copies || change.has_copies;
  raise_epoch(map, pool);
  if (has_items(pool) ? is_cutover : change.state == MigrationState::kPaused)
    pool.migration_fence = pool.epoch;
  return {migration.id, pool.epoch};
}

Verdict check(const ClusterMap& map, const UpdateMigration& change) {
  if (!is_valid(change.progress)) return refuse(RefusalKind::kInvalid, "invalid progress");
  return check_migration(map, change.pool, &Migration::id, change.id);
}

Applied carry_out(ClusterMap& map, const UpdateMigration& change) {
  Pool& pool = map.pools.at(change.pool);
  if (change.skips_saves) {
    pool.migration->skips_saves = true;
  } else if (change.max_pause_ms != 0) {
    pool.migration->max_pause_ms = change.max_pause_ms;
  } else {
    pool.migration->progress = change.progress;
  }
  return {change.id, pool.epoch};
}

Verdict check(const ClusterMap& map, const CancelMigration& change) {
  if (Verdict refusal = check_migration(map, change.pool, &Migration::id, change.id))
    return refusal;
  if (change.reason.size() > kMaxTextBytes) return refuse(RefusalKind::kInvalid, "invalid reason");
  if (change.force || map.pools.at(change.pool).migration->state != MigrationState::kCleaning)
    return std::nullopt;
  return refuse(RefusalKind::kConflict,
                "the cutover is done, and clients use the new ring. --force ends the cleanup, and "
                "leaves the old copies on the sources");
}

Applied carry_out(ClusterMap& map, const CancelMigration& change) {
  Pool& pool = map.pools.at(change.pool);
  Migration& migration = *pool.migration;
  if (migration.cancel_reason.empty()) migration.cancel_reason = change.reason;
  migration.progress.problem.clear();
  if (change.force || !migration.has_copies) {
    end_migration(map, pool, migration.has_copies);
  } else {
    migration.state = MigrationState::kCancelling;
    raise_epoch(map, pool);
  }
  return {change.id, pool.epoch};
}

Verdict check(const ClusterMap& map, const EndMigration& change) {
  if (Verdict refusal = check_migration(map, change.pool, &Migration::epoch, change.epoch))
    return refusal;
  if (!is_valid(change.progress)) return refuse(RefusalKind::kInvalid, "invalid progress");
  if (!map.pools.at(change.pool).migration->is_before_cutover()) return std::nullopt;
  return refuse(RefusalKind::kInvalid, "the migration has neither cut over nor been cancelled");
}

Applied carry_out(ClusterMap& map, const EndMigration& change) {
  Pool& pool = map.pools.at(change.pool);
  pool.migration->progress = change.progress;
  end_migration(map, pool, false);
  return {pool.last_migration.id, pool.epoch};
}

Verdict check(const ClusterMap& map, const NoteOrphans& change) {
  if (change.count > base::kMaxFieldNumber) return refuse(RefusalKind::kInvalid, "invalid count");
  if (change.since == 0 ? map.cluster_version >= 4
                        : map.pools.at(change.pool).orphans.since == change.since) {
    return std::nullopt;
  }
  return refuse(RefusalKind::kConflict, "the ring has changed in the meantime");
}

Applied carry_out(ClusterMap& map, const NoteOrphans& change) {
  Pool& pool = map.pools.at(change.pool);
  if (change.since != 0) {
    pool.orphans = change.count == 0 ? Orphans{} : Orphans{change.since, change.count};
  } else if (pool.orphans.since == 0) {
    pool.orphans.since = pool.epoch;
  }
  return {number(change.pool), pool.epoch};
}

}  // namespace steps

const char* to_string(MigrationState state) {
  switch (state) {
    case MigrationState::kCopying: return "copying";
    case MigrationState::kPaused: return "paused";
    case MigrationState::kCleaning: return "cleaning";
    case MigrationState::kCancelling: return "cancelling";
  }
  return "?";
}

std::optional<std::string> why_no_migration(const ClusterMap& map, const Pool& pool) {
  const PoolSpec& spec = pool.spec;
  if (spec.is_quorum()) return "a quorum pool moves its slots";
  if (spec.on_eject != OnEject::kKeep)
    return std::string("on_eject is \"") + to_string(spec.on_eject) + '"';
  if (spec.placement.distribution == ring::Distribution::kRandom)
    return "distribution is \"random\"";
  const ClusterVersion needed = spec.protocol == Protocol::kRedis ? 3 : 4;
  if (map.cluster_version < needed)
    return "the cluster does not use version " + std::to_string(needed) + " yet";
  return std::nullopt;
}

MigrationRing ring_of(const ClusterMap& map, const Pool& pool) {
  MigrationRing ring{pool.spec.placement, {}};
  for (const BackendView& one : view_of(map, pool).nodes) {
    if (one.node.on_ring) ring.nodes.push_back({one.node.name, one.node.weight, one.node.name});
  }
  return ring;
}

const Backend* server_of_node(const ClusterMap& map, const Pool& pool, const std::string& node) {
  if (pool.shards.empty()) return map.find_backend(pool.serial, node);
  const Shard* shard = pool.find_shard(node);
  return shard == nullptr ? nullptr : &map.backends.at(shard->primary.backend);
}

std::string fence_name_of(const ClusterMap& map, const Pool& pool) {
  std::string name;
  base::append_number(name, map.cluster.high ^ map.cluster.low, 16);
  base::append_number(name.append("-"), number(pool.serial));
  return name;
}

void complete_migration(ClusterMap& map, PoolSerial pool) {
  steps::cut_over(map, map.pools.at(pool));
  steps::end_migration(map, map.pools.at(pool), false);
}

}  // namespace quorate::cluster
