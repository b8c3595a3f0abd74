#include "proxy/quorum/repair/reconciler.h"

#include <algorithm>
#include <bit>

#include "backends/wire/resp_cursor.h"
#include "consensus/base/version.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/in_doubt_writes.h"
#include "proxy/quorum/proposer.h"
#include "proxy/quorum/reads/agreement.h"
#include "proxy/quorum/reads/newest.h"
#include "proxy/quorum/repair/copy_error_tracker.h"
#include "proxy/quorum/servers.h"
#include "proxy/quorum/suspect_servers.h"
#include "proxy/quorum/timers.h"

namespace quorate::quorum {

bool Reconciler::awaits_tiebreaker(const Operation& operation) const {
  // MACs and the group's watermarks leave nothing to dispute, and the last replica may never
  // answer.
  if (!context_.faults().waits_for_every_replica()) return false;
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    const Vote& vote = operation.votes[i];
    if (!vote.is_outstanding && vote.kind != Vote::Kind::kUnsent) continue;
    if (!servers_.is_gone(operation.set.replicas[i].serial))
      return newest_of(operation).is_disputed;
  }
  return false;
}

void Reconciler::reconcile(Operation& operation) {
  operation.attempt.verdict = End::kUnknown;
  operation.attempt.reconciled = {};
  if (operation.attempt.damage.torn != 0 && !pass_over_torn(operation)) return;
  const Newest newest = newest_of(operation);
  for (const uint8_t i : operation.set.each(newest.refuted)) {
    suspects_.report_damage({operation.set.replicas[i].serial, operation.key->slot,
                             "the server has lost or changed a key that a majority holds"},
                            context_.now());
  }
  ++counters_.reconciliations;
  if (operation.identity.is_query)
    operation.attempt.verdict = verdict_of(operation, newest.replica);
  const Vote vote = operation.votes[newest.replica];
  operation.attempt.reconciled = vote.version;
  const std::string mark = mark_to_keep(operation, newest.replica);
  if (vote.type == acceptor::Type::kNone) {
    return proposer_.propose_deleted(operation, Purpose::kReconcile, mark);
  }
  operation.state.type = vote.type;
  operation.state.expires_at_ms = vote.expires_at_ms;
  if (operation.round().keeps_newest) {
    operation.state.form = acceptor::Form::kString;
    operation.state.payload = wire::text_of_bulk(operation.read_reply).value_or("");
    return proposer_.propose_full(operation, Purpose::kReconcile);
  }
  const ReplicaMask behind = operation.set.where([&](uint8_t i) {
    return operation.votes[i].kind == Vote::Kind::kRead && !hold_the_same(operation.votes[i], vote);
  });
  operation.state.recorded = mark;
  proposer_.propose_rewrite(operation, vote.version, behind, Purpose::kReconcile);
}

std::string Reconciler::mark_to_keep(const Operation& operation, uint8_t newest) const {
  const Vote& vote = operation.votes[newest];
  if (operation.holder_at(newest) != nullptr && !mutated(Mutation::kReconcileDropsLock)) {
    return to_text(operation.marks[newest]);
  }
  // An older owner would compare the new version with the value's, and refuse every EXEC.
  if (vote.type == acceptor::Type::kNone || !context_.table().has_transactions()) return {};
  return to_text(redis::Mark{{}, value_version_of(operation, newest, vote.version)});
}

bool Reconciler::pass_over_torn(Operation& operation) {
  const ReplicaSet& set = operation.set;
  const ReplicaMask read = operation.voted(Vote::Kind::kRead);
  const auto is_torn = [&](uint8_t i) {
    return (read & operation.attempt.damage.torn & 1u << i) != 0 && !operation.votes[i].is_blank &&
           operation.votes[i].type != acceptor::Type::kNone;
  };
  base::Version newest_whole;
  for (uint8_t i = 0; i < set.count; ++i) {
    const Vote& vote = operation.votes[i];
    if (vote.kind != Vote::Kind::kRead || is_torn(i)) continue;
    newest_whole = std::max(newest_whole, vote.effective_version());
  }
  // The torn replicas that are newer than every whole copy.
  const ReplicaMask ahead =
      set.where([&](uint8_t i) { return is_torn(i) && operation.votes[i].version > newest_whole; });
  const bool may_be_elsewhere =
      read != set.all() ||
      std::ranges::any_of(context_.table().slot(operation.key->slot).replica_set.all(),
                          &cluster::ReplicaList::Place::may_return);
  const auto others = static_cast<ReplicaMask>(read & ~ahead);
  if (!set.is_read_quorum(others) && may_be_elsewhere) {
    wait_for_whole_copy(operation, ahead);
    return false;
  }
  operation.attempt.damage.is_loss = ahead != 0;
  if (!set.is_read_quorum(others) && std::popcount(others) <= std::popcount(ahead)) {
    proposer_.propose_deleted(operation, Purpose::kReconcile);
    return false;
  }
  for (const uint8_t i : set.each(set.where(is_torn))) {
    Vote& vote = operation.votes[i];  // treat the replica as if it never had the key
    vote.is_blank = true;
    vote.has_mark = false;
    vote.type = acceptor::Type::kNone;
    vote.version = vote.gc_watermark = {};
  }
  return true;
}

void Reconciler::wait_for_whole_copy(Operation& operation, ReplicaMask torn) {
  if (operation.is_sweep()) {
    copy_errors_.note_missing_value(operation, torn);
    return operations_.finish(operation);
  }
  if (operation.outstanding() != 0) return;
  operation.is_retry_armed = false;  // the hedge may have set the flag
  timers_.retry_later(operation);
}

}  // namespace quorate::quorum
