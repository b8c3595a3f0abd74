// The release of a pool: the cluster stops managing its servers, for good. The pool stays in the
// map, so that no file creates it anew. It goes on serving its primaries, as a pool without copies.
#include <algorithm>

#include "consensus/cluster/changes/change_steps.h"

namespace quorate::cluster::steps {
namespace {

/// Returns the pool whose servers or settings the change would alter, or 0.
template <class Kind>
PoolSerial pool_reconfigured_by(const ClusterMap& map, const Kind& change) {
  if constexpr (std::is_same_v<Kind, DefinePool>) {
    const Pool* pool = map.find_pool(change.spec.name);
    return pool != nullptr && !change.only_if_absent ? pool->serial : PoolSerial{};
  } else if constexpr (OneOf<Kind, DrainBackend, RemoveBackend>) {
    return map.backends.at(change.backend).pool;
  } else if constexpr (OneOf<Kind, AddBackend, SetShard, RemoveShard, AdoptServers, BeginMigration,
                             SetPolicies>) {
    return change.pool;
  } else {
    return {};
  }
}

}  // namespace

Verdict check_not_released(const ClusterMap& map, const Change& change) {
  const auto pool = map.pools.find(
      std::visit([&](const auto& one) { return pool_reconfigured_by(map, one); }, change));
  if (pool == map.pools.end() || !pool->second.is_released()) return std::nullopt;
  const std::string& name = pool->second.spec.name;
  return refuse(RefusalKind::kConflict,
                "pool " + name +
                    " was released: to manage its servers again, delete it from each file, reload, "
                    "run quorate pool remove -p " +
                    name + ", and then add it anew");
}

Verdict check(const ClusterMap& map, const ReleasePool& change) {
  const Pool& pool = map.pools.at(change.pool);
  if (pool.spec.is_quorum() || pool.spec.protocol != Protocol::kRedis) {
    return refuse(RefusalKind::kInvalid, "only plain Redis servers can be released");
  }
  if (change.stage == ReleaseStage::kManaged || change.stage < pool.release ||
      (change.stage == ReleaseStage::kReleased && !pool.is_released())) {
    return refuse(RefusalKind::kConflict, "the release of the pool is in another stage");
  }
  const bool is_as_planned =
      change.epoch == pool.epoch &&
      std::ranges::equal(change.shard_indexes, pool.shards, {}, {}, &Shard::index);
  if (!pool.is_released() && !is_as_planned) {
    return refuse(RefusalKind::kConflict, "the pool has changed in the meantime: try again");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const ReleasePool& change) {
  const uint64_t epoch = change_ring(map, change.pool, [&] {
    Pool& pool = map.pools.at(change.pool);
    pool.release = change.stage;
    pool.spec.consistency = Consistency::kNone;
    pool.spec.bounded_loss = pool.spec.is_becoming_none = false;
    std::erase_if(pool.spec.prefixes, [](const PrefixRule& rule) { return rule.pool.empty(); });
    for (Shard& shard : pool.shards) {
      ++shard.index;
      shard.failover_target = {};
      shard.is_fencing = shard.is_new = false;
      if (change.stage != ReleaseStage::kReleased) continue;
      shard.replicas.clear();
      shard.managed.clear();
    }
  });
  return {number(change.pool), epoch};
}

}  // namespace quorate::cluster::steps
