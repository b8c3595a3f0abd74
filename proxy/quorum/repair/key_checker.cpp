#include "proxy/quorum/repair/key_checker.h"

#include <algorithm>

#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/byzantine/slot_rewriter.h"
#include "proxy/quorum/gc/expirer.h"
#include "proxy/quorum/gc/tombstones.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/owner_router.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/proposer.h"
#include "proxy/quorum/reads/agreement.h"
#include "proxy/quorum/repair/check_queue.h"
#include "proxy/quorum/repair/copy_error_tracker.h"
#include "proxy/quorum/repair/large_value_copier.h"
#include "proxy/quorum/repair/reconciler.h"
#include "proxy/quorum/repair/sweep_state.h"
#include "proxy/quorum/servers.h"
#include "proxy/quorum/timers.h"
#include "proxy/quorum/transactions/lock_waits.h"

namespace quorate::quorum {

void KeyChecker::start(Operation& operation) {
  if (!sweep_state_.in_pass(operation.key->slot)) return operations_.finish(operation);
  router_.run_here(operation);
}

void KeyChecker::judge(Operation& operation) {
  if (slots_.is_term_over(operation)) return operations_.finish(operation);
  const ReplicaMask awaited = operation.set.where([&](uint8_t i) {
    return operation.votes[i].is_outstanding && !servers_.is_avoided(operation.set.replicas[i]);
  });
  const ReplicaMask read = operation.voted(Vote::Kind::kRead);
  const bool is_enough = operation.set.is_read_quorum(read);
  if (awaited != 0 && operation.as<OwnerReading>().waits_for_slow) {
    if (operation.is_retry_armed) return;
    operation.is_retry_armed = true;  // arm the timer only once per step
    return timers_.arm(Timer::kSweepTimeout, operation, limits::kSweepTimeout);
  }
  if (!is_enough) return operations_.finish(operation);
  if (operation.check.rounds == 0) purge_forged(operation);
  // Find the newest stored version. A blank replica with a higher watermark may still override it.
  int newest = -1;
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    const Vote& vote = operation.votes[i];
    if (vote.kind != Vote::Kind::kRead || vote.is_blank) continue;
    if (newest < 0 || vote.version > operation.votes[static_cast<size_t>(newest)].version) {
      newest = i;
    }
  }
  if (newest < 0) {  // no replica has the key
    operation.check.in_sync = read;
    return operations_.finish(operation);
  }
  const auto replica = static_cast<uint8_t>(newest);
  const ReplicaMask in_sync = agreeing_with(operation, replica, false);
  const Vote& vote = operation.votes[replica];
  const bool is_kept =
      operation.holder_at(replica) != nullptr && !mutated(Mutation::kExpireLockedKey);
  const bool has_expired =
      vote.type != acceptor::Type::kNone && context_.has_expired(vote.expires_at_ms) && !is_kept;
  const bool ignores_minority =
      operation.check.rounds != 0 && !context_.faults().waits_for_every_replica();
  const bool is_usable = operation.set.is_write_quorum(in_sync) &&
                         !operation.attempt.damage.is_suspected &&
                         !rewriter_.must_rewrite(operation.key->slot, vote);
  const bool all_agree = is_usable && ((read & ~in_sync) == 0 || ignores_minority);
  if (all_agree && !has_expired) return conclude(operation, replica, in_sync);
  if (++operation.check.rounds > limits::kSweepRounds ||
      operation.check.failed_copies >= limits::kFailedCopies) {
    if (is_usable) operation.check.in_sync = in_sync;
    if (operation.check.failed_copies == 0) {
      copy_errors_.note_given_up(operation, static_cast<ReplicaMask>(read & ~in_sync));
    }
    return operations_.finish(operation);
  }
  if (all_agree) return proposer_.propose_deleted(operation, Purpose::kExpire);
  if (reconciler_.awaits_tiebreaker(operation))
    return operations_.finish(operation);  // retried later
  const bool may_be_large =
      vote.type != acceptor::Type::kNone && vote.type != acceptor::Type::kString;
  if (may_be_large && copier_.is_copying()) return checks_.postpone(operation);
  if ((read & ~in_sync) != 0 || !rewriter_.must_rewrite(operation.key->slot, vote)) {
    ++counters_.keys_repaired;
  }
  reconciler_.reconcile(operation);
}

void KeyChecker::purge_forged(const Operation& operation) {
  // Several forged states are outside the fault model, so nothing is known about them.
  if (std::ranges::count_if(operation.votes, &Vote::is_forged) != 1) return;
  const Key& key = *operation.key;
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    if (!operation.votes[i].is_forged) continue;
    BulkList keys;
    keys.add(std::to_string(key.slot), base::to_string(operation.attempt.term), key.name);
    const ReplicaSet::Replica& replica = operation.set.replicas[i];
    requests_.send({.about = About::kUnawaited}, replica.serial,
                   {context_.options().pool, 0, replica.incarnation, {}},
                   acceptor::Purge{requests_.keep(std::move(keys))});
  }
}

void KeyChecker::conclude(Operation& operation, uint8_t newest, ReplicaMask in_sync) {
  const Vote& vote = operation.votes[newest];
  operation.check.in_sync = in_sync;
  const Key& key = *operation.key;
  const redis::TransactionId* holder = operation.holder_at(newest);
  const bool is_present = vote.type != acceptor::Type::kNone;
  rewriter_.on_checked(operation, newest);
  expirer_.note_state(key, is_present, vote.expires_at_ms, holder != nullptr);
  if (holder != nullptr && (is_present || !mutated(Mutation::kForgetLock))) {
    lock_waits_.ask_about(key.name, *holder);
  } else if (is_present) {
    lock_waits_.ask_about_record(key.name);
  } else {
    tombstones_.add(key.slot, key.name, vote.version);
  }
  operations_.finish(operation);
}

}  // namespace quorate::quorum
