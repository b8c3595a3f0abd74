// Changes of the consistency of a Redis pool with shards. They begin only while every shard is
// healthy, and failover never sees the step to `none`:
//
//   async, all ── DefinePool ──► is_becoming_none ── the last replica is released ──► none
//
// In the middle state the old consistency holds, and the leader drains and fences every replica.
#include <algorithm>

#include "consensus/cluster/changes/change_steps.h"
#include "consensus/cluster/changes/saves.h"
#include "consensus/cluster/shard_name.h"

namespace quorate::cluster {

std::optional<std::string> refusal_for_new_consistency(const ClusterMap& map, const Pool& pool) {
  if (pool.spec.protocol != Protocol::kRedis) return std::nullopt;
  for (const Backend* server : map.backends_in(pool.serial)) {
    // Failover reads no data ids, and would give that data the shard's mark.
    const bool serves = shard_of(map, *server) == nullptr || is_primary(map, *server);
    if (!has_shard_replicas(pool.spec.consistency) && serves && server->data_id != 0 &&
        !server->join_refusal.text.empty()) {
      return server->spec.address + " " + server->join_refusal.text;
    }
  }
  for (const Shard& shard : pool.shards) {
    // Such a shard has no replica yet. If it cannot be opened, the pool must be able to go back.
    if (!shard.is_open()) continue;
    const std::string name = "shard " + shown_shard_name(pool, shard.name);
    if (map.backends.at(shard.primary.backend).state == BackendState::kEjected)
      return "the primary of " + name + " is down";
    if (!has_shard_replicas(pool.spec.consistency)) continue;
    if (map.backends.at(shard.primary.backend).state == BackendState::kDraining ||
        shard.failover_target != BackendSerial{} || shard.has_pending_rollback()) {
      return name + " is changing its primary";
    }
    for (const Backend* server : servers_of(map, pool, shard)) {
      if (server->serial == shard.primary.backend || server->state == BackendState::kDraining)
        continue;
      const ShardReplica* replica = shard.find_replica(server->serial);
      if (replica == nullptr || replica->stage != ReplicaStage::kInSync ||
          server->state != BackendState::kUp) {
        return server->spec.address + " is not in sync; wait for it, or remove it";
      }
    }
  }
  return std::nullopt;
}

std::optional<std::string> refusal_for_none(const ClusterMap& map, const Pool& pool) {
  for (const Shard& shard : pool.shards) {
    if (!shard.is_open()) continue;
    const std::string name = "shard " + shown_shard_name(pool, shard.name);
    if (shard.primary.run_id.empty() || shard.has_pending_rollback() ||
        map.backends.at(shard.primary.backend).state == BackendState::kEjected) {
      return name + " has no primary";
    }
    for (const Backend* server : servers_of(map, pool, shard)) {
      const ManagedServer* known = shard.find_managed(server->serial);
      const bool stays = (known != nullptr && !known->released.is_set) ||
                         shard.find_replica(server->serial) != nullptr;
      if (!stays || server->serial == shard.primary.backend) continue;
      const auto save = save_waits_for(map, pool);
      return name + " has not released " + server->spec.address + (save ? ", and " + *save : "");
    }
  }
  return std::nullopt;
}

namespace steps {

Verdict check_becoming_none(const Pool* pool, const PoolSpec& spec) {
  if (!spec.is_becoming_none) return std::nullopt;
  if (pool == nullptr || pool->spec.consistency != spec.consistency) {
    return refuse(RefusalKind::kConflict, "the consistency has changed in the meantime");
  }
  if (spec.protocol != Protocol::kRedis || !has_shard_replicas(spec.consistency))
    return refuse(RefusalKind::kInvalid, "the pool has no Redis replicas to release");
  PoolSpec afterwards = spec;
  afterwards.consistency = Consistency::kNone;
  if (auto problem = problem_with(afterwards)) return refuse(RefusalKind::kInvalid, *problem);
  return std::nullopt;
}

Verdict advise_on_consistency(const ClusterMap& map, const Pool& pool, const PoolSpec& spec) {
  const PoolSpec& before = pool.spec;
  const bool begins = spec.is_becoming_none && !before.is_becoming_none;
  if ((spec.consistency == before.consistency && !begins) || before.protocol != Protocol::kRedis)
    return std::nullopt;
  if (spec.consistency == Consistency::kNone && std::ranges::any_of(pool.shards, &Shard::is_open)) {
    return refuse(RefusalKind::kClusterVersion,
                  "pool " + before.name +
                      " must first release its replicas, which needs cluster version 4: `quorate "
                      "member list` shows what must be upgraded");
  }
  if (before.is_becoming_none) {
    return refuse(RefusalKind::kConflict,
                  "pool " + before.name + " is becoming \"none\": wait for that, or go back to \"" +
                      to_string(before.consistency) + "\" first");
  }
  const auto why = refusal_for_new_consistency(map, pool);
  if (!why) return std::nullopt;
  return refuse(RefusalKind::kConflict,
                "the consistency changes only while every shard is healthy, but " + *why);
}

void settle_consistency(const ClusterMap& map, Pool& pool) {
  if (!pool.spec.is_becoming_none || refusal_for_none(map, pool)) return;
  pool.spec.is_becoming_none = false;
  pool.spec.consistency = Consistency::kNone;
  for (Shard& shard : pool.shards) {
    // A SetShard that is on its way was meant for the old consistency.
    if (shard.index < kMaxShardNumber) ++shard.index;
    shard.is_fencing = shard.is_new = false;
    shard.sequence_since = 0;
  }
}

}  // namespace steps
}  // namespace quorate::cluster
