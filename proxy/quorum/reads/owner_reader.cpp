#include "proxy/quorum/reads/owner_reader.h"

#include <algorithm>
#include <string_view>

#include "backends/redis/quorum/command_reply.h"
#include "consensus/cluster/record_keys.h"
#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/byzantine/evidence.h"
#include "proxy/quorum/executor.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/in_doubt_writes.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/proposer.h"
#include "proxy/quorum/reads/agreement.h"
#include "proxy/quorum/reads/newest.h"
#include "proxy/quorum/repair/key_checker.h"
#include "proxy/quorum/repair/reconciler.h"
#include "proxy/quorum/servers.h"
#include "proxy/quorum/timers.h"
#include "proxy/quorum/transactions/lock_waits.h"

namespace quorate::quorum {

void OwnerReader::start(Operation& operation, int preferred) {
  const Acknowledged acknowledged = evidence_.acknowledged_for(operation);
  OwnerReading& reading = operation.enter<OwnerReading>();
  reading.acknowledged = acknowledged;
  ReadRound& round = reading.round;
  operation.set.assign(context_.table(), operation.key->slot);
  operation.votes.fill({});
  round.asked_at = context_.now();
  const ReplicaSet& set = operation.set;
  if (preferred < 0) {
    const uint32_t first = servers_.next_turn();
    const ReplicaMask distant = servers_.distant_of(set);
    for (uint8_t i = 0; i < set.count && preferred < 0; ++i) {
      const auto replica = static_cast<uint8_t>((first + i) % set.count);
      if (!servers_.is_avoided(set.replicas[replica]) && (distant & bit_of(replica)) == 0)
        preferred = replica;
    }
  }
  round.value_replica = static_cast<uint8_t>(preferred < 0 ? 0 : preferred);
  round.keeps_newest = !context_.faults().trusts_values();
  round.value_from = round.keeps_newest ? set.all() : bit_of(round.value_replica);
  for (uint8_t i = 0; i < set.count; ++i) ask(operation, i);
  if (set.count == 0) timers_.retry_later(operation);
}

void OwnerReader::withdraw(Operation& operation, ReplicaMask full) {
  operation.enter<OwnerReading>().is_for_withdrawal = true;
  operation.votes.fill({});
  for (const uint8_t i : operation.set.each(full)) ask(operation, i);
}

void OwnerReader::ask(Operation& operation, uint8_t replica) {
  acceptor::Read read;
  read.configuration = operation.set.configuration;
  read.term = operation.attempt.term;
  if (mutated(Mutation::kOwnerReadWithoutTerm)) read.term = {};
  if (operation.round().keeps_newest) {
    read.form = acceptor::ReadForm::kString;
  } else if (checks_values(operation)) {
    read.form = acceptor::ReadForm::kCommand;
    read.arguments = operation.command.arguments().bulks();
    read.argument_count = operation.command.arguments().count();
  } else if ((operation.round().value_from & 1u << replica) != 0) {
    if (operation.command.is_read()) {
      read.form = operation.command.read_form();
      if (read.form == acceptor::ReadForm::kCommand) operation.command.set_command_of(read);
    } else if (operation.attempt.is_plan_made && operation.plan.kind == redis::Plan::Kind::kRead) {
      read.form = acceptor::ReadForm::kCommand;
      read.arguments = operation.plan.arguments;
      read.argument_count = operation.plan.argument_count;
    }
  }
  requests_.ask_vote(operation, replica, read);
}

bool OwnerReader::ask_again(Operation& operation) {
  if (operation.outstanding() == 0 || slots_.is_term_over(operation)) return false;
  const unsigned failed =
      operation.voted(Vote::Kind::kRefused) | operation.voted(Vote::Kind::kUnsent);
  for (const uint8_t i : operation.set.each(failed)) ask(operation, i);
  return true;
}

void OwnerReader::on_answer(Operation& operation, uint8_t replica, const acceptor::Answer* answer) {
  Vote& vote = operation.votes[replica];
  vote.is_outstanding = false;
  if (answer != nullptr && !operations_.take_value(operation, answer->reply.size()))
    answer = nullptr;
  vote.kind = answer == nullptr ? Vote::Kind::kUnsent : Vote::Kind::kRefused;
  if (answer != nullptr) {
    switch (answer->kind) {
      case acceptor::AnswerKind::kOk:
        record_read(operation, replica, *answer);
        former_writes_.note_read(operation, answer->meta);
        if (operation.identity.is_query) look_for_tag(operation, answer->meta);
        break;
      case acceptor::AnswerKind::kTorn: return on_torn_read(operation, replica);
      case acceptor::AnswerKind::kStale:
      case acceptor::AnswerKind::kOtherConfiguration:
        if (slots_.on_stale(operation, replica, answer->fence_term)) return;
        break;
      default: break;
    }
  }
  judge(operation);
}

void OwnerReader::on_hedge(Operation& operation) {
  OwnerReading& reading = operation.as<OwnerReading>();
  reading.waits_for_slow = reading.round.is_judged_later = false;
  judge(operation);
}

void OwnerReader::judge(Operation& operation) {
  if (operation.as<OwnerReading>().is_for_withdrawal) return judge_for_withdrawal(operation);
  evidence_.find_rollbacks(operation);
  if (operation.is_sweep()) return checker_.judge(operation);
  if (slots_.is_term_over(operation)) return executor_.reroute(operation);  // nothing was proposed
  const ReplicaMask read = operation.voted(Vote::Kind::kRead);
  const bool anybody = read != 0 && mutated(Mutation::kOwnerReadAny);
  if (!operation.set.is_read_quorum(read) && !anybody) {
    const ReplicaMask outstanding = operation.outstanding();
    if (outstanding == 0 || (read | outstanding) != operation.set.all())
      timers_.retry_later(operation);
    return;
  }
  uint8_t replica = 0;
  ReplicaMask agreeing = 0;
  if (anybody || mutated(Mutation::kSkipReconciliation)) {
    while ((read & 1u << replica) == 0) ++replica;
    return conclude(operation, replica, operation.set.all());
  }
  const bool exactly = !operation.command.is_read();
  if (!operation.attempt.damage.is_suspected &&
      find_agreement(operation, exactly, replica, agreeing)) {
    // If a minority is ahead, only its value was kept. A command that needs the value must then
    // reconcile the key.
    const ReadRound& round = operation.round();
    if (!round.keeps_newest || (agreeing & bit_of(round.value_replica)) != 0 ||
        operation.votes[replica].type == acceptor::Type::kNone || !wants_value(operation)) {
      return conclude(operation, replica, agreeing);
    }
  }
  if (mutated(Mutation::kSettleWithoutChoosing) && operation.identity.is_query) {
    operation.attempt.verdict = verdict_of(operation, newest_of(operation).replica);
    return executor_.end_query(operation);
  }
  if (reconciler_.awaits_tiebreaker(operation)) {
    if (operation.outstanding() != 0) return;
    operation.is_retry_armed = false;  // the hedge may have set the flag
    return timers_.retry_later(operation);
  }
  if (operation.outstanding() == 0 || !operation.as<OwnerReading>().waits_for_slow) {
    return reconciler_.reconcile(operation);
  }
  if (!operation.is_retry_armed) {
    operation.is_retry_armed = true;  // arm the timer only once per step
    timers_.arm(Timer::kHedge, operation, limits::kHedgeDelay);
  }
}

void OwnerReader::judge_for_withdrawal(Operation& operation) {
  if (operation.outstanding() != 0) return;
  if (!slots_.is_term_over(operation) &&
      operation.set.is_read_quorum(operation.voted(Vote::Kind::kRead))) {
    const Newest newest = newest_of(operation);
    // A blank key gets no tombstone, because refused writes would then fill the servers further.
    // The record keys are few, and whether they are blank depends only on the last purge.
    const bool may_rewrite =
        !operation.votes[newest.replica].is_blank || cluster::is_record_key(operation.key->name);
    if (!newest.is_disputed && may_rewrite) return reconciler_.reconcile(operation);
  }
  // The key can be released, because a quorum will never accept the proposed version. A later read
  // may still find its state and propose that again.
  executor_.reroute(operation);
}

bool OwnerReader::checks_values(const Operation& operation) {
  return operation.is_sweep() && operation.set.needed_next != 0 &&
         !operation.attempt.damage.is_suspected;
}

bool OwnerReader::wants_value(const Operation& operation) {
  return operation.command.is_read() ||
         (operation.attempt.is_plan_made && operation.plan.kind == redis::Plan::Kind::kRead);
}

void OwnerReader::on_torn_read(Operation& operation, uint8_t replica) {
  ReadRound& round = operation.round();
  operation.attempt.damage.is_suspected = true;
  round.value_from = static_cast<ReplicaMask>(round.value_from & ~(1u << replica));
  ask(operation, replica);  // this time only for the meta
}

void OwnerReader::conclude(Operation& operation, uint8_t replica, ReplicaMask agreeing) {
  const Vote& vote = operation.votes[replica];
  const bool is_present = vote.type != acceptor::Type::kNone;
  Key& key = *operation.key;
  former_writes_.note_chosen(operation, vote.version);
  const redis::TransactionId* holder = operation.holder_at(replica);
  slots_.locked_keys().note(key.slot, key.name, holder != nullptr);
  const bool is_kept = holder != nullptr && !mutated(Mutation::kExpireLockedKey);
  const bool has_expired = is_present && context_.has_expired(vote.expires_at_ms) && !is_kept;
  if (holder != nullptr && !has_expired && lock_waits_.blocks(operation, *holder)) return;
  const bool has_value =
      (agreeing & 1u << operation.round().value_replica) != 0 && operation.round().has_value;
  // Only a server knows the errors of a command, so its reply is needed for an absent key too.
  const bool runs_on_server =
      operation.command.is_read()
          ? operation.command.read_form() == acceptor::ReadForm::kCommand
          : operation.command.is_commit_group() && context_.faults().trusts_values();
  const bool lacks_value = wants_value(operation) && (is_present || runs_on_server) && !has_value;
  const auto ask_for_value = [&](uint8_t source) { ask(operation, source); };
  if (lacks_value && waits_for_value(operation, agreeing, context_.now(), timers_, ask_for_value)) {
    return;
  }
  ++counters_.owner_reads;
  if (!operation.command.is_read() || is_present) {
    key.base = {vote.version, vote.type, vote.expires_at_ms};
    for (const uint8_t i : operation.set.each(agreeing)) {
      key.base.gc_watermark = std::max(key.base.gc_watermark, operation.votes[i].gc_watermark);
    }
    if (vote.has_mark) key.base.mark = operation.marks[replica];
    key.is_known = true;
    key.known_term = operation.attempt.term;
  }
  operation.attempt.has_owner_read = true;
  if (has_expired && !mutated(Mutation::kServeExpired)) {
    if (!mutated(Mutation::kExpireWithoutCommit)) {
      return proposer_.propose_deleted(operation, Purpose::kExpire);
    }
    operation.reply.clear();
    if (operation.command.is_read()) {
      redis::finish_read(operation.command, {}, {}, context_.wall_ms(), operation.reply);
      if (!operation.caller.is_answered) operations_.succeed(operation);
      return operations_.finish(operation);
    }
  }
  if (lacks_value) return start(operation, replica);
  const std::string_view value = operation.read_reply;
  if (operation.command.is_read()) {
    const base::Version version =
        is_present ? vote.version : version_of_absent(operation, replica, agreeing);
    return executor_.reply_to_read(
        operation,
        {value_version_of(operation, replica, version), vote.type, vote.expires_at_ms, {}},
        has_value ? value : std::string_view());
  }
  const ReadRound& round = operation.round();
  const bool has_read =
      round.keeps_newest ? has_value : operation.attempt.is_plan_made && round.has_value;
  executor_.make_plan(operation, has_read ? value : std::string_view());
}

}  // namespace quorate::quorum
