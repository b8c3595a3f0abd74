// What a forced recovery (Recover) does to a pool, from cluster version 4 on. The recovered map may
// be old, so nothing that it says about copies is believed. failover/recovery.h goes on from here.
#include <algorithm>

#include "consensus/cluster/changes/change_steps.h"
#include "consensus/cluster/failover_mutation.h"

namespace quorate::cluster::steps {
namespace {

bool can_recover_by_marks(const Pool& pool, const Shard& shard) {
  return has_shard_replicas(pool.spec.consistency) && shard.is_open();
}

/// Returns what the lost members may have done that no shard's marks will show, or nullptr.
const char* doubt_about_pool(const Pool& pool) {
  if (pool.spec.is_quorum())
    return "the recovered map may be old, and slots may have moved to other servers since";
  if (pool.migration)
    return "the recovered map may be old, and the migration may have cut over to other servers";
  const bool has_closed_shard = has_shard_replicas(pool.spec.consistency) &&
                                !std::ranges::all_of(pool.shards, &Shard::is_open);
  return has_closed_shard ? "the recovered map may be old, and a new shard may have served since"
                          : nullptr;
}

void void_in_sync_set(Shard& shard, uint32_t generation, uint32_t raise) {
  const auto last_view =
      static_cast<uint32_t>(std::min<uint64_t>(uint64_t{shard.view} + raise, kMaxShardNumber));
  shard.recovery = {.generation = generation,
                    .known_view = shard.is_recovering() ? shard.recovery.known_view : shard.view,
                    .last_view = last_view};
  // A worker that is still connected to the primary must go on waiting for these replicas.
  std::erase_if(shard.replicas,
                [](const ShardReplica& one) { return one.stage == ReplicaStage::kJoining; });
  for (ShardReplica& replica : shard.replicas) replica.stage = ReplicaStage::kAwaited;
  shard.failover_target = {};
  shard.given_up.clear();
  shard.eligible.clear();
  shard.is_fencing = true;
  for (ManagedServer& one : shard.managed) {
    one.in_sync_until = last_view;
    // No mark is above this view, so it protects only keys without a mark.
    one.protected_above = std::min(one.protected_above, kMaxShardNumber);
  }
}

}  // namespace

void begin_recovery(const ClusterMap& map, Pool& pool, uint32_t raise) {
  if (map.cluster_version < 4 || pool.spec.protocol != Protocol::kRedis || pool.is_released() ||
      mutated(ShardMutation::kTrustRecoveredMap)) {
    return;
  }
  for (Shard& shard : pool.shards) {
    if (can_recover_by_marks(pool, shard)) void_in_sync_set(shard, map.generation, raise);
  }
  if (const char* doubt = doubt_about_pool(pool)) {
    add_loss(pool, {.cause = LossCause::kMemberRecovery,
                    .findings = {.stage = LossStage::kEstimated, .remark = doubt},
                    .is_expected = !keeps_copies(pool.spec.consistency)});
  }
}

void end_recovery(const ClusterMap& map, Pool& pool, const Shard& before, Shard& next) {
  if (next.is_recovering()) return;
  next.sequence_since = 0;  // as with each fence; until now it has ordered the copies
  ForcedRecovery& recovery = next.recovery;
  if (next.primary != recovery.chosen) {
    recovery = {.generation = recovery.generation,
                .known_view = recovery.known_view,
                .last_view = recovery.last_view};
  }
  if (recovery.is_complete) return;
  add_loss(pool,
           {.shard = next.name,
            .view = next.view,
            .cause = LossCause::kMemberRecovery,
            .former = before.primary,
            .successor = next.primary.backend,
            .former_address = map.backends.at(before.primary.backend).spec.address,
            .successor_address = map.backends.at(next.primary.backend).spec.address,
            .findings = {.stage = LossStage::kEstimated,
                         .remark = "the recovered map may be old, so writes may be missing; a "
                                   "server that may have them keeps its keys"}});
}

Verdict check_not_superseded(const ClusterMap& map) {
  if (!map.is_superseded()) return std::nullopt;
  return refuse(RefusalKind::kConflict,
                map.superseded_at +
                    " shows that a newer map has superseded this one: `quorate status` tells what "
                    "to do");
}

}  // namespace quorate::cluster::steps
