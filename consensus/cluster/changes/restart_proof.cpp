// Also has the steps of the changes that begin, advance and end a proof.
#include "consensus/cluster/changes/restart_proof.h"

#include <algorithm>
#include <chrono>
#include <set>

#include "consensus/cluster/changes/change_steps.h"

namespace quorate::cluster {
namespace {

constexpr base::Duration kWaitForProof = std::chrono::seconds(5);
/// A voter takes only some dozen requests a second from observers without the cluster's secret.
constexpr base::Duration kWaitPerSession = std::chrono::milliseconds(20);

bool have_all_checked(const ClusterMap& map, const Loss& loss) {
  return std::ranges::all_of(
      map.sessions, [&](const auto& one) { return one.second.checked_index >= loss.proof.index; });
}

}  // namespace

bool may_be_proved(const Loss& loss) {
  return loss.findings.stage != LossStage::kHarmless &&
         (loss.proof.is_synced || loss.proof.knows_writers);
}

bool may_be_disproved(const Loss& loss) {
  return loss.findings.stage == LossStage::kHarmless && loss.proof.is_synced;
}

bool is_proved_harmless(const ClusterMap& map, const Loss& loss) {
  if (loss.proof.is_synced) return true;
  if (!loss.proof.knows_writers || map.members.empty() || !have_all_checked(map, loss))
    return false;
  std::set<MemberId> running;
  for (const auto& [id, session] : map.sessions) running.insert(session.member);
  return std::ranges::all_of(map.members,
                             [&](const auto& one) { return running.contains(one.first); });
}

bool awaits_proof(const ClusterMap& map, const Loss& loss, base::Duration waited) {
  return may_be_proved(loss) && loss.findings.stage == LossStage::kNew &&
         waited < kWaitForProof + kWaitPerSession * std::ssize(map.sessions) &&
         !(have_all_checked(map, loss) && is_proved_harmless(map, loss));
}

namespace steps {

void begin_proof(const ClusterMap& map, Pool& pool, const Shard& before) {
  if (before.sequence_since == 0 || !before.has_pending_rollback() || pool.losses.records.empty())
    return;
  Loss& loss = pool.losses.records.back();
  const bool is_from_files = loss.cause == LossCause::kRestart || loss.cause == LossCause::kGivenUp;
  if (!is_from_files || loss.shard != before.name || loss.view <= before.since ||
      loss.findings.stage != LossStage::kNew) {
    return;
  }
  // The number counts neither the writes of `async` nor the keys that a migration copies.
  if (pool.spec.consistency != Consistency::kAll || before.is_fencing || pool.migration ||
      pool.spec.has_keys_with(Consistency::kAsync)) {
    return;
  }
  WritePosition kept{UINT32_MAX, WritePosition::kAnywhere};
  for (const Rollback& one : before.rollbacks) {
    if (one.from_view >= before.since) kept = std::min(kept, {one.to_view, one.sequence});
  }
  if (kept.sequence == 0 || kept.view < std::max(before.since, before.sequence_since)) return;
  // CONFIG SET does not outlive a process, which may then have loaded an old snapshot.
  const bool syncs = map.backends.at(before.primary.backend).persistence == Persistence::kAlways &&
                     before.rollbacks.back().is_from_log;
  loss.proof = {.index = map.index,
                .kept = kept,
                .is_synced = syncs && loss.cause == LossCause::kRestart && before.given_up.empty(),
                .knows_writers = kept.view >= before.writers_known_since};
}

void forget_writer(ClusterMap& map) {
  if (map.cluster_version < 4) return;
  for (auto& [serial, pool] : map.pools) {
    // A proxy acknowledges no write in a view that it does not know.
    for (Shard& shard : pool.shards) shard.writers_known_since = shard.view + 1;
    for (Loss& loss : pool.losses.records) loss.proof.knows_writers = false;
  }
}

Verdict check(const ClusterMap& map, const NoteOwnWrites& change) {
  if (change.index > map.index || change.missing.size() > NoteOwnWrites::kMaxMissing)
    return refuse(RefusalKind::kInvalid, "the note about the writes is not valid");
  return std::nullopt;
}

Applied carry_out(ClusterMap& map, const NoteOwnWrites& change) {
  Session& session = map.sessions.at(change.session);
  session.checked_index = std::max(session.checked_index, change.index);
  for (const NoteOwnWrites::Missing& missing : change.missing) {
    const auto pool = map.pools.find(missing.pool);
    if (pool == map.pools.end()) continue;
    std::vector<Loss>& records = pool->second.losses.records;
    const auto loss = std::ranges::find(records, missing.number, &Loss::number);
    if (loss == records.end()) continue;
    loss->proof.knows_writers = false;
    if (!missing.is_certain) continue;
    const bool is_disproved = may_be_disproved(*loss);
    loss->proof.is_synced = false;
    if (!is_disproved) continue;
    loss->findings.stage = LossStage::kEstimated;
    loss->findings.remark = "a proxy has found that an acknowledged write is missing";
    loss->findings.bounds.until = loss->findings.unix_seconds;
    // The acknowledgement of a newer loss did not mean this one, so it needs a new number.
    if (loss->number <= pool->second.losses.acknowledged) add_loss(pool->second, *loss);
  }
  return {number(session.id), 0};
}

}  // namespace steps
}  // namespace quorate::cluster
