// Changes that tell the operator about shards: what a failover lost (NoteLoss), and why a server
// cannot join (NoteJoinRefusal); and NoteUnmarked. None of them changes a ring.
#include <algorithm>
#include <utility>

#include "consensus/base/fields.h"
#include "consensus/cluster/changes/change_steps.h"
#include "consensus/cluster/failover_mutation.h"

namespace quorate::cluster::steps {
namespace {

bool is_valid(const LossFindings& findings) {
  return fits(findings.stream) && fits(findings.remark) && fits(findings.member) &&
         fits(findings.file) &&
         std::max({findings.unix_seconds, findings.writes, findings.bytes, findings.keys,
                   findings.offset}) <= base::kMaxFieldNumber;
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
  return counted ? LossCause::kTakeover : LossCause::kGivenUp;
}

/// A cache may forget any key. Each acknowledged write of `all` is at the replica, once no proxy
/// can acknowledge by an older consistency.
bool is_harmless(const PoolSpec& spec, const Shard& shard, LossCause cause) {
  const bool all_keys_wait =
      spec.consistency == Consistency::kAll &&
      (!shard.is_fencing || mutated(ShardMutation::kHarmlessBeforeFence)) &&
      std::ranges::count(spec.prefixes, Consistency::kAsync, &PrefixRule::consistency) == 0;
  return spec.protocol == Protocol::kMemcached || (cause == LossCause::kTakeover && all_keys_wait);
}

/// Drops the oldest records, but those that are not final last.
void drop_old_losses(Pool& pool) {
  std::vector<Loss>& records = pool.losses.records;
  while (records.size() > std::max(kLossesKept, 2 * pool.shards.size())) {
    const auto newest = records.end() - 1;
    const auto done = std::find_if(records.begin(), newest,
                                   [](const Loss& loss) { return loss.findings.is_final(); });
    records.erase(done != newest ? done : records.begin());
  }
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
  LossFindings findings;
  const ManagedServer* successor = before.find_managed(next.primary.backend);
  if (successor != nullptr && successor->has_diverged) {
    // Its offset covers the commands that it has skipped, so no count can find them.
    findings = {.stage = LossStage::kEstimated,
                .remark = "the new primary had failed to apply replicated commands"};
  } else if (cause == LossCause::kRestart &&
             std::ranges::any_of(before.managed, &ManagedServer::has_diverged)) {
    findings = {.stage = LossStage::kEstimated,
                .remark =
                    "the primary has restarted, and a replica that may have newer data had "
                    "failed to apply replicated commands"};
  } else if (cause == LossCause::kDemotion) {
    findings = {.stage = LossStage::kEstimated,
                .remark = "the primary has been a replica, so its data may have been replaced"};
  } else if (is_harmless(pool.spec, before, cause)) {
    findings.stage = LossStage::kHarmless;
  }
  add_loss(pool, {.shard = next.name,
                  .view = next.view,
                  .cause = cause,
                  .former = former,
                  .successor = next.primary.backend,
                  .former_address = map.backends.at(before.primary.backend).spec.address,
                  .successor_address = map.backends.at(next.primary.backend).spec.address,
                  .findings = std::move(findings)});
}

void record_outside_writes(const ClusterMap& map, Pool& pool, const SetShard& change) {
  const SetShard::OutsideWrites& outside = change.outside;
  if (outside.server.backend == BackendSerial{}) return;
  const BackendSerial primary = change.next.primary.backend;
  add_loss(pool, {.shard = change.next.name,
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
                               .offset = outside.offset}});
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
  const bool advances =
      adds_time || (!known.is_final() && stage > known.stage && stage != LossStage::kHarmless);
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
  return {};
}

}  // namespace quorate::cluster::steps
