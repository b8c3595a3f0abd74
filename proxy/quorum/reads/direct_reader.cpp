#include "proxy/quorum/reads/direct_reader.h"

#include <bit>
#include <string_view>
#include <utility>

#include "backends/redis/quorum/command_reply.h"
#include "consensus/base/version.h"
#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/owner_router.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/reads/agreement.h"
#include "proxy/quorum/servers.h"
#include "proxy/quorum/timers.h"

namespace quorate::quorum {

void DirectReader::start(Operation& operation) {
  operation.enter<Reading>().round.asked_at = context_.now();
  operation.set.assign(context_.table(), operation.key->slot);
  ReplicaSet& set = operation.set;
  operation.votes.fill({});
  if (!set.can_serve(set.all())) {
    if (!operation.caller.is_answered) router_.fail_without_quorum(operation);
    return operations_.finish(operation);
  }
  // Ask just a quorum, or all replicas in a joint phase. The first replica rotates. Replicas that
  // are distant, lost a recent request or are faulty come last.
  unsigned asked = 0;
  const uint32_t first = servers_.next_turn();
  const bool only_one = mutated(Mutation::kReadOne);
  const ReplicaMask distant = servers_.distant_of(set);
  for (int round = 0; round < 2; ++round) {
    for (uint8_t i = 0; i < set.count; ++i) {
      const auto replica = static_cast<uint8_t>((first + i) % set.count);
      if ((asked & 1u << replica) != 0) continue;
      const bool is_last =
          (distant & bit_of(replica)) != 0 || servers_.is_read_last(set.replicas[replica]);
      if (is_last != (round == 1)) continue;
      if (asked != 0 && set.needed_next == 0 &&
          (only_one || set.is_read_quorum(static_cast<ReplicaMask>(asked)))) {
        break;
      }
      ask(operation, replica, asked == 0);
      asked |= 1u << replica;
    }
  }
  for (const uint8_t i : set.each(distant & ~asked)) {
    if (!servers_.is_measurement_due(set.replicas[i])) continue;
    requests_.ask(operation, i, acceptor::Read{.configuration = set.configuration},
                  About::kUnawaited, operation.step);
  }
  if (set.count > set.needed) timers_.arm(Timer::kHedge, operation, limits::kHedgeDelay);
}

void DirectReader::on_answer(Operation& operation, uint8_t replica,
                             const acceptor::Answer* answer) {
  Vote& vote = operation.votes[replica];
  vote.is_outstanding = false;
  if (answer == nullptr || !operations_.take_value(operation, answer->reply.size())) {
    vote.kind = Vote::Kind::kUnsent;
  } else if (answer->kind == acceptor::AnswerKind::kOk) {
    record_read(operation, replica, *answer);
    slots_.note_seen(operation.key->slot, answer->fence_term);
  } else {
    vote.kind = Vote::Kind::kRefused;
    if (answer->kind == acceptor::AnswerKind::kOtherConfiguration) {
      if (mutated(Mutation::kReaderIgnoresConfiguration)) record_read(operation, replica, *answer);
      slots_.note_seen(operation.key->slot, answer->fence_term);
    }
  }
  judge(operation);
}

void DirectReader::on_hedge(Operation& operation) {
  for (uint8_t replica = 0; replica < operation.set.count; ++replica) {
    if (operation.votes[replica].kind != Vote::Kind::kNotAsked) continue;
    ++counters_.hedged_reads;
    ask(operation, replica, false);
  }
  if (std::exchange(operation.round().is_judged_later, false)) judge(operation);
}

void DirectReader::ask(Operation& operation, uint8_t replica, bool wants_value) {
  ReadRound& round = operation.round();
  acceptor::Read read;
  read.configuration = operation.set.configuration;
  if (wants_value) {
    round.value_replica = replica;
    round.value_from |= bit_of(replica);
    read.form = operation.command.read_form();
    if (read.form == acceptor::ReadForm::kCommand) operation.command.set_command_of(read);
  }
  requests_.ask_vote(operation, replica, read);
}

void DirectReader::judge(Operation& operation) {
  uint8_t replica = 0;
  ReplicaMask agreeing = 0;
  const ReplicaMask read = operation.voted(Vote::Kind::kRead);
  if (mutated(Mutation::kReadOne) && read != 0) {
    return conclude(operation, operation.round().value_replica, operation.set.all());
  }
  if (mutated(Mutation::kMaximumOfMajority) && operation.set.is_read_quorum(read)) {
    uint8_t best = operation.round().value_replica;
    for (const uint8_t i : operation.set.each(read)) {
      if (operation.votes[i].effective_version() >= operation.votes[best].effective_version()) {
        best = i;
      }
    }
    return conclude(operation, best, bit_of(best));
  }
  if (find_agreement(operation, false, replica, agreeing)) {
    return conclude(operation, replica, agreeing);
  }
  const ReplicaSet& set = operation.set;
  const ReplicaMask outstanding = operation.outstanding();
  const ReplicaMask others = operation.voted(Vote::Kind::kNotAsked);
  // A quorum that differs has met a write. The owner answers sooner than a distant replica.
  const bool are_others_distant =
      set.is_read_quorum(read) && ((outstanding | others) & ~servers_.distant_of(set)) == 0;
  if (are_others_distant || (outstanding | others) == 0) return leave_to_owner(operation);
  if (outstanding != 0) {
    // The answers so far differ or refuse. A replica that takes longer than usual may be frozen.
    const ReplicaMask refused = operation.voted(Vote::Kind::kRefused);
    if (!set.is_read_quorum(static_cast<ReplicaMask>(read | refused))) return;
    const bool is_late = context_.now() - operation.round().asked_at >=
                         limits::kValueDelay + 3 * servers_.round_trip_of(set, outstanding);
    return is_late ? leave_to_owner(operation) : timers_.judge_later(operation);
  }
  // The last replica is in each quorum that can still agree, so its value saves a round trip.
  const bool wants_value = std::has_single_bit(others);
  if (wants_value) operation.round().has_value = false;
  for (const uint8_t i : set.each(others)) ask(operation, i, wants_value);
  timers_.judge_later(operation);
}

void DirectReader::conclude(Operation& operation, uint8_t replica, ReplicaMask agreeing) {
  const Vote& vote = operation.votes[replica];
  // Only the owner expires a key, by writing a tombstone. A reader's clock must not decide.
  const bool is_present = vote.type != acceptor::Type::kNone;
  if (is_present && context_.has_expired(vote.expires_at_ms)) return leave_to_owner(operation);
  const redis::TransactionId* holder = operation.holder_at(replica);
  if (holder != nullptr && !may_pass_lock(operation, *holder)) return leave_to_owner(operation);
  // Only the owner can give a version to an absent key (redis::Watched).
  if (!is_present && operation.command.id() == wire::RedisCommand::kWatch) {
    return leave_to_owner(operation);
  }
  // A command that runs on the server gets its reply from there even if the key is absent.
  const bool needs_value =
      is_present || operation.command.read_form() == acceptor::ReadForm::kCommand;
  if (needs_value &&
      ((agreeing & 1u << operation.round().value_replica) == 0 || !operation.round().has_value)) {
    const auto ask_for_value = [&](uint8_t source) { ask(operation, source, true); };
    if (waits_for_value(operation, agreeing, context_.now(), timers_, ask_for_value)) return;
    if (++operation.direct.attempts >= limits::kDirectAttempts) return leave_to_owner(operation);
    servers_.set_next_turn(replica);  // this replica is asked for the value next
    return start(operation);
  }
  const base::Version read_version =
      is_present ? vote.version : version_of_absent(operation, replica, agreeing);
  operation.reply.clear();
  redis::finish_read(
      operation.command,
      {value_version_of(operation, replica, read_version), vote.type, vote.expires_at_ms, {}},
      needs_value ? std::string_view(operation.read_reply) : std::string_view(), context_.wall_ms(),
      operation.reply);
  operation.enter<Ready>().found = {read_version, vote.expires_at_ms, is_present};
  operations_.wake(*operation.key);
}

void DirectReader::leave_to_owner(Operation& operation) {
  ++counters_.inconclusive_reads;
  if (operation.direct.passes_writes && !mutated(Mutation::kOwnerReadPassesWrites))
    return operations_.join_queue(operation);
  operation.enter<Inconclusive>();
  operations_.wake(*operation.key);
}

}  // namespace quorate::quorum
