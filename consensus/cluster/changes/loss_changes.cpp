// Changes that tell the operator about shards: what a failover lost (NoteLoss), and why a server
// cannot join (NoteJoinRefusal); and NoteUnmarked. None of them changes a ring.
#include <algorithm>
#include <utility>

#include "consensus/base/fields.h"
#include "consensus/cluster/changes/change_steps.h"
#include "consensus/cluster/changes/restart_proof.h"
#include "consensus/cluster/failover_mutation.h"

namespace quorate::cluster::steps {
namespace {

bool is_valid(const LossFindings& findings) {
  const LossBounds& bounds = findings.bounds;
  return fits(findings.stream) && fits(findings.remark) && fits(findings.member) &&
         fits(findings.file) &&
         std::max({findings.unix_seconds, findings.writes, findings.bytes, findings.keys,
                   findings.offset, bounds.keys_before.value_or(0), bounds.keys_after.value_or(0),
                   bounds.counted_at, bounds.since, bounds.until}) <= base::kMaxFieldNumber;
}

void add_to_sum(uint64_t& sum, uint64_t more) { sum = std::min(sum + more, base::kMaxFieldNumber); }

/// A server that an operator has named may take writes before the map has its process.
const ShardServer& former_primary_of(const Shard& before, const Shard& next) {
  const ManagedServer* known = before.find_managed(before.primary.backend);
  const bool is_replaced = before.primary.backend != next.primary.backend;
  return known != nullptr && is_replaced && before.primary.run_id.empty() ? known->server
                                                                          : before.primary;
}

LossCause cause_of_change(const Shard& before, const ShardServer& primary) {
  if (primary == before.primary) return LossCause::kDemotion;
  if (primary.backend == before.primary.backend) return LossCause::kRestart;
  const ShardReplica* replica = before.find_replica(primary.backend);
  const bool counted =
      replica != nullptr && replica->server == primary && replica->stage == ReplicaStage::kInSync;
  // Only an unclean election records a rollback. The replica has then lost its data.
  const bool is_unclean = before.mark_key && before.has_pending_rollback();
  return counted && !is_unclean ? LossCause::kTakeover : LossCause::kGivenUp;
}

/// A cache may forget any key. Each acknowledged write of `all` is at the replica, once no proxy
/// can acknowledge by an older consistency.
bool is_harmless(const PoolSpec& spec, const Shard& shard, LossCause cause) {
  const bool all_keys_wait = spec.consistency == Consistency::kAll &&
                             (!shard.is_fencing || mutated(ShardMutation::kHarmlessBeforeFence)) &&
                             !spec.has_keys_with(Consistency::kAsync);
  return spec.protocol == Protocol::kMemcached || (cause == LossCause::kTakeover && all_keys_wait);
}

/// Returns what the map alone tells of a loss. `has_diverged` is about the new primary.
LossFindings first_findings(const PoolSpec& spec, const Shard& before, LossCause cause,
                            bool has_diverged) {
  const auto unknown = [](const char* why) {
    return LossFindings{.stage = LossStage::kEstimated, .remark = why};
  };
  // Its offset covers the commands that it has skipped, so no count can find them.
  if (has_diverged) return unknown("the new primary had failed to apply replicated commands");
  if (cause == LossCause::kRestart &&
      std::ranges::any_of(before.managed, &ManagedServer::has_diverged)) {
    return unknown(
        "the primary has restarted, and a replica that may have newer data had failed to apply "
        "replicated commands");
  }
  if (cause == LossCause::kDemotion)
    return unknown("the primary has been a replica, so its data may have been replaced");
  return {.stage = is_harmless(spec, before, cause) ? LossStage::kHarmless : LossStage::kNew};
}

/// `async` may lose the writes that the replica in sync has not got. No mode with replicas expects
/// that a shard goes on with other data than that.
bool is_expected_by(const PoolSpec& spec, const Shard& shard, LossCause cause) {
  if (spec.protocol == Protocol::kMemcached || !has_shard_replicas(spec.consistency)) return true;
  if (!spec.has_keys_with(Consistency::kAll))
    return cause == LossCause::kTakeover || cause == LossCause::kRejoin;
  return cause == LossCause::kTakeover && !shard.is_fencing;
}

/// Drops the oldest records. Those that need no acknowledgement go first, and those that are not
/// final last.
void drop_old_losses(Pool& pool) {
  Losses& losses = pool.losses;
  const auto rank = [&losses](const Loss& loss) {
    if (!loss.findings.is_final()) return 2;
    // Only cluster version 4 has proofs, so an older map drops the same records as before.
    const bool is_proved = loss.proof.index != 0 && loss.findings.stage == LossStage::kHarmless;
    return loss.is_expected || is_proved || loss.number <= losses.acknowledged ? 0 : 1;
  };
  while (losses.records.size() > std::max(kLossesKept, 2 * pool.shards.size())) {
    const auto oldest =
        std::ranges::min_element(losses.records.begin(), losses.records.end() - 1, {}, rank);
    if (losses.is_unacknowledged(*oldest))
      losses.dropped = std::max(losses.dropped, oldest->number);
    losses.records.erase(oldest);
  }
}

/// A map before cluster version 4 stores nothing about incidents, so it must not hold any of it.
void add_loss_of_shard(const ClusterMap& map, Pool& pool, Loss loss) {
  if (map.cluster_version < 4) loss.is_expected = false;
  add_loss(pool, std::move(loss));
  if (map.cluster_version < 4) pool.losses.dropped = 0;
}

}  // namespace

void add_loss(Pool& pool, Loss loss) {
  add_to_sum(pool.losses.count, 1);
  add_to_sum(pool.losses.estimated_writes, loss.findings.writes);
  loss.number = pool.losses.count;
  pool.losses.records.push_back(std::move(loss));
  drop_old_losses(pool);
}

void record_loss(const ClusterMap& map, Pool& pool, const Shard& before, const Shard& next) {
  const bool goes_on = before.primary == next.primary &&
                       (before.since == next.since || pool.spec.protocol != Protocol::kRedis);
  const ShardServer& former = former_primary_of(before, next);
  if (goes_on || former.run_id.empty()) return;
  const LossCause cause = cause_of_change(before, next.primary);
  // A memcached primary that drains needs no failover target, because no command waits for the
  // switchover.
  const bool is_planned =
      before.failover_target == next.primary.backend ||
      (pool.spec.protocol == Protocol::kMemcached &&
       map.backends.at(before.primary.backend).state == BackendState::kDraining);
  if (cause == LossCause::kTakeover && is_planned) return;
  // The lost writes may be those of `pool reencrypt`.
  pool.rollout.state = std::min(pool.rollout.state, RolloutState::kComplete);
  pool.rollout.was_rewritten = false;
  const ManagedServer* successor = before.find_managed(next.primary.backend);
  const bool has_diverged = successor != nullptr && successor->has_diverged;
  const bool is_expected =
      is_expected_by(pool.spec, before, has_diverged ? LossCause::kGivenUp : cause);
  add_loss_of_shard(map, pool,
                    {.shard = next.name,
                     .view = next.view,
                     .cause = cause,
                     .former = former,
                     .successor = next.primary.backend,
                     .former_address = map.backends.at(before.primary.backend).spec.address,
                     .successor_address = map.backends.at(next.primary.backend).spec.address,
                     .findings = first_findings(pool.spec, before, cause, has_diverged),
                     .is_expected = is_expected});
}

// Only the log entries of release 0.3.0 have SetShard::outside, and so only they make a kRejoin.
void record_outside_writes(const ClusterMap& map, Pool& pool, const SetShard& change) {
  const SetShard::OutsideWrites& outside = change.outside;
  if (outside.server.backend == BackendSerial{}) return;
  const BackendSerial primary = change.next.primary.backend;
  add_loss_of_shard(map, pool,
                    {.shard = change.next.name,
                     .view = change.next.view,
                     .cause = LossCause::kRejoin,
                     .former = outside.server,
                     .successor = primary,
                     .former_address = map.backends.at(outside.server.backend).spec.address,
                     .successor_address = map.backends.at(primary).spec.address,
                     .findings = {.stage = LossStage::kUnread,
                                  .has_size = outside.count != 0,
                                  .writes = outside.count,
                                  .stream = outside.stream,
                                  .offset = outside.offset},
                     .is_expected = is_expected_by(pool.spec, change.next, LossCause::kRejoin)});
}

Verdict check(const ClusterMap& map, const NoteLoss& change) {
  const std::vector<Loss>& records = map.pools.at(change.pool).losses.records;
  const auto loss = std::ranges::find(records, change.number, &Loss::number);
  if (loss == records.end()) return no_such("failover");
  if (!is_valid(change.findings)) return refuse(RefusalKind::kInvalid, "the findings are too long");
  const LossFindings& known = loss->findings;
  const LossStage stage = change.findings.stage;
  const bool adds_time =
      stage == known.stage && known.unix_seconds == 0 && stage != LossStage::kNew;
  const bool is_proved =
      stage == LossStage::kHarmless && may_be_proved(*loss) && is_proved_harmless(map, *loss);
  const bool advances = adds_time || is_proved ||
                        (!known.is_final() && stage > known.stage && stage != LossStage::kHarmless);
  if (!advances) return refuse(RefusalKind::kConflict, "the failover has newer findings");
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const NoteLoss& change) {
  Losses& losses = map.pools.at(change.pool).losses;
  Loss& loss = *std::ranges::find(losses.records, change.number, &Loss::number);
  const LossFindings replaced = std::exchange(loss.findings, change.findings);
  losses.estimated_writes -= std::min(losses.estimated_writes, replaced.writes);
  if (loss.findings.stage == LossStage::kCounted) {
    add_to_sum(losses.counted_writes, loss.findings.writes);
    add_to_sum(losses.counted_bytes, loss.findings.bytes);
  } else {
    add_to_sum(losses.estimated_writes, loss.findings.writes);
  }
  return {number(change.pool), 0};
}

Verdict check(const ClusterMap& map, const AcknowledgeLosses& change) {
  if (change.number == 0 || change.number > map.pools.at(change.pool).losses.count)
    return no_such("loss");
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const AcknowledgeLosses& change) {
  Losses& losses = map.pools.at(change.pool).losses;
  losses.acknowledged = std::max(losses.acknowledged, change.number);
  return {number(change.pool), 0};
}

Verdict check(const ClusterMap&, const NoteJoinRefusal& change) {
  const JoinRefusal& join_refusal = change.join_refusal;
  if (std::max(join_refusal.text.size(), join_refusal.warning.size()) > kMaxTextBytes ||
      join_refusal.next_attempt > base::kMaxFieldNumber ||
      !fits(join_refusal.foreign.origin.pool) || !fits(join_refusal.foreign.origin.part) ||
      !fits(join_refusal.ignored.pool) || !fits(join_refusal.ignored.part)) {
    return refuse(RefusalKind::kInvalid, "the refusal is too long");
  }
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const NoteJoinRefusal& change) {
  map.backends.at(change.backend).join_refusal = change.join_refusal;
  return {number(change.backend), 0};
}

Verdict check(const ClusterMap&, const NoteUnmarked& change) {
  if (std::ranges::all_of(change.servers, [](const auto& one) { return fits(one.data); }))
    return std::nullopt;
  return refuse(RefusalKind::kInvalid, "the name of the data is too long");
}

Applied carry_out(ClusterMap& map, const NoteUnmarked& change) {
  for (const NoteUnmarked::Server& server : change.servers) {
    const auto backend = map.backends.find(server.backend);
    if (backend == map.backends.end()) continue;
    backend->second.unmarked_data = server.data;
    if (server.was_forged) ++backend->second.forgeries;
  }
  for (const NoteUnmarked::DataId& one : change.ids) {
    const auto backend = map.backends.find(one.backend);
    if (backend == map.backends.end() || backend->second.spec.address != one.address) continue;
    backend->second.data_id = one.id;
    backend->second.refuses_data_id = one.is_refused;
  }
  return {};
}

}  // namespace quorate::cluster::steps
