#include "consensus/cluster/mark_check.h"

#include <algorithm>

#include "consensus/cluster/cluster_map.h"
#include "consensus/cluster/failover_mutation.h"

namespace quorate::cluster {

MarkCheck::Verdict MarkCheck::judge(const std::optional<DataMark>& mark,
                                    uint32_t& known_fence) const {
  if (mark && mark->origin == own) {
    known_fence = mark->fence;
  } else if (mark && mark->origin != adopted && mark->origin != ignored &&
             !mutated(ShardMutation::kIgnoreOrigin)) {
    const Origin& found = mark->origin;
    const bool is_in_use = found.cluster != own.cluster || number(found.serial) >= next_pool ||
                           std::ranges::binary_search(pools, found.serial);
    const std::string whose = "the server has the data of " + to_string(found, own.cluster);
    // The leader may be about to replace the mark of a removed pool.
    if (has_copies) return {whose, view == 0 && found.cluster == own.cluster};
    if (is_in_use) {
      const bool was_fenced = mark->view != 0 && mark->fence > mark->view;
      return {whose +
              (was_fenced ? ", but has left that shard, so its keys may be old: name the shard's "
                            "last primary first; only to serve the old keys"
                          : ": use another server; or, to serve this data here") +
              ", delete its key " + std::string(kViewKey)};
    }
  }
  if (known_fence > view && !mutated(ShardMutation::kProxyIgnoresFence)) {
    return {"the server has fenced this proxy, whose map is too old", true};
  }
  if (is_pending || (needs_mark && (!mark || mark->origin != own))) {
    return {"the cluster has not marked the server's data as the shard's yet", true};
  }
  return {};
}

std::optional<std::string> MarkCheck::refusal_for_deleting(
    const std::optional<DataMark>& mark) const {
  MarkCheck strict = *this;
  strict.ignored = {};
  uint32_t known_fence = 0;
  std::string refusal = strict.judge(mark, known_fence).refusal;
  if (refusal.empty()) return std::nullopt;
  return refusal;
}

std::optional<std::string> MarkCheck::refusal_for_data_id(std::string_view value) const {
  const uint64_t found = data_id != 0 ? data_id_in(value, own.cluster) : 0;
  if (found == 0 || found == data_id) return std::nullopt;
  return "the server has the data of another backend";
}

MarkCheck mark_check_of(const ClusterMap& map, const Backend& backend) {
  const PoolSpec& spec = map.pools.at(backend.pool).spec;
  const bool is_redis = spec.protocol == Protocol::kRedis;
  if (spec.is_quorum() || (!is_redis && !has_shard_replicas(spec.consistency))) return {};
  MarkCheck check{.own = origin_of(map, backend), .adopted = backend.adopted};
  if (const Shard* shard = shard_of(map, backend)) {
    check.view = shard->view;
    if (shard->is_fencing && shard->primary.backend == backend.serial) check.fence = shard->fence;
    check.has_copies = has_shard_replicas(spec.consistency) && (shard->is_open() || shard->is_new);
    check.needs_mark = check.has_copies && is_redis;
    const bool is_unchecked = shard->primary == ShardServer{backend.serial};
    check.is_pending =
        check.needs_mark && (is_unchecked || shard->is_recovering() || map.is_superseded());
    check.refuses_replica = is_redis && is_unchecked && !map.pools.at(backend.pool).is_released();
  }
  if (check.has_copies) return check;
  for (const auto& [serial, pool] : map.pools) check.pools.push_back(serial);
  check.next_pool = map.next_pool;
  check.forgeries = backend.forgeries;
  check.ignored = backend.join_refusal.ignored;
  if (!map.pools.at(backend.pool).is_released()) check.data_id = backend.data_id;
  return check;
}

}  // namespace quorate::cluster
