#include "proxy/quorum/proposer.h"

#include <algorithm>
#include <bit>
#include <string>

#include "backends/redis/quorum/command_reply.h"
#include "backends/redis/quorum/script_effects.h"
#include "consensus/base/assert.h"
#include "proxy/quorum/executor.h"
#include "proxy/quorum/gc/write_tracker.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/proposal_sender.h"
#include "proxy/quorum/repair/repairer.h"
#include "proxy/quorum/timers.h"

namespace quorate::quorum {

namespace {

/// Returns true if the refusal will last. The client then gets it at once, as from a single server.
bool is_lasting(acceptor::Nack nack) {
  return nack == acceptor::Nack::kOutOfMemory || nack == acceptor::Nack::kMisconf ||
         nack == acceptor::Nack::kNoReplicas || nack == acceptor::Nack::kNoPermission;
}

/// Returns the replicas that have refused the proposal for lack of memory.
ReplicaMask full_replicas(const Operation& operation) {
  if (!operation.refusal.starts_with("OOM")) return 0;
  return operation.proposal.refused_by & operation.voted(Vote::Kind::kRefused);
}

/// Returns a quorum of full replicas that no request of this proposal can still reach, or 0.
ReplicaMask full_quorum(const Operation& operation) {
  const Proposal& proposal = operation.proposal;
  if (proposal.is_repeated || proposal.copied_to != 0 || operation.attempt.damage.torn != 0)
    return 0;
  const ReplicaMask in_doubt = operation.set.where([&](uint8_t i) {
    return operation.votes[i].may_have_accepted && !mutated(Mutation::kWithdrawThoughMissing);
  });
  const auto full = static_cast<ReplicaMask>(full_replicas(operation) & ~in_doubt);
  return operation.set.is_read_quorum(full) ? full : ReplicaMask{};
}

/// Returns false if the proposal only repeats an earlier state under a new version. The answers
/// then do not contain the command's result.
bool proposes_the_command(const Operation& operation) {
  return operation.proposal.purpose == Purpose::kClient &&
         (operation.proposal.kind == Proposal::Kind::kCommand ||
          operation.plan.kind == redis::Plan::Kind::kFull);
}

/// Sets the result of a proposal that determines its meta. The answers may then lack the meta.
void expect(Operation& operation, acceptor::Type type, int64_t expires_at_ms,
            std::string_view recorded) {
  operation.result = {operation.proposal.version, type, expires_at_ms};
  operation.result.mark = redis::mark_of(recorded);
}

void expect_state(Operation& operation) {
  const StateCopy& state = operation.state;
  expect(operation, state.type, state.expires_at_ms, state.recorded);
}

/// Replaces the line breaks in a script's error, which would end the reply early.
std::string as_one_line(std::string_view error) {
  std::string line(error);
  std::ranges::replace(line, '\r', ' ');
  std::ranges::replace(line, '\n', ' ');
  return line;
}

}  // namespace

void Proposer::propose_deleted(Operation& operation, Purpose purpose, std::string_view mark) {
  operation.state.form = acceptor::Form::kDeleted;
  operation.state.type = acceptor::Type::kNone;
  operation.state.expires_at_ms = 0;
  operation.state.recorded.assign(mark);
  operation.state.payload.clear();
  if (purpose == Purpose::kExpire) ++counters_.expiries;
  propose_full(operation, purpose);
}

void Proposer::propose_full(Operation& operation, Purpose purpose) {
  Proposal& proposal = operation.proposal;
  proposal.kind = Proposal::Kind::kState;
  proposal.is_state_known = true;
  begin_proposal(operation, purpose);
  if (const StateMac* mac = context_.faults().mac()) {
    StateCopy& state = operation.state;
    const StateMac::Text text =
        mac->of(context_.table(), operation.key->name,
                {proposal.version, state.type, state.expires_at_ms}, state.payload);
    state.recorded.assign(text.data(), text.size());
  }
  expect_state(operation);
  for (uint8_t i = 0; i < operation.set.count; ++i) sender_.send(operation, i);
  judge(operation);
}

void Proposer::propose_rewrite(Operation& operation, const base::Version& base, ReplicaMask behind,
                               Purpose purpose) {
  Proposal& proposal = operation.proposal;
  proposal.kind = Proposal::Kind::kRewrite;
  proposal.is_state_known = false;
  proposal.base = base;
  proposal.base_type = operation.state.type;
  begin_proposal(operation, purpose);
  expect_state(operation);
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    if ((behind & 1u << i) != 0) {
      operation.votes[i].kind = Vote::Kind::kLagging;
    } else {
      sender_.send(operation, i);
    }
  }
  judge(operation);
}

void Proposer::propose_delta(Operation& operation) {
  Proposal& proposal = operation.proposal;
  proposal.kind = Proposal::Kind::kCommand;
  proposal.is_state_known = false;
  proposal.base = operation.key->base.version;
  if (!operation.key->is_known) proposal.base = {};
  begin_proposal(operation, Purpose::kClient);
  const redis::Plan& plan = operation.plan;
  const redis::BaseState& base = operation.key->base;
  const bool is_typed =
      !plan.mark.empty() || (!proposal.base.is_zero() && base.holder() == nullptr);
  proposal.base_type = is_typed ? base.type : acceptor::Type::kNone;
  if (is_typed) expect(operation, base.type, plan.expires_at_ms, plan.mark);
  if (sender_.may_run_on_all(operation)) {
    for (uint8_t i = 0; i < operation.set.count; ++i) sender_.send(operation, i);
  } else {
    sender_.run_on_one(operation);
  }
  judge(operation);
}

void Proposer::propose_state(Operation& operation, Purpose purpose) {
  Proposal& proposal = operation.proposal;
  if (operation.state.form != acceptor::Form::kParts) return propose_full(operation, purpose);
  const ReplicaMask behind = operation.behind();
  const ReplicaMask staged = proposal.staged;
  propose_rewrite(operation, proposal.version, behind, purpose);
  proposal.staged = staged;  // the state is unchanged, so the staged parts stay valid
}

void Proposer::on_answer(Operation& operation, uint8_t replica, const acceptor::Answer* answer,
                         bool certainly_not_sent) {
  Proposal& proposal = operation.proposal;
  Vote& vote = operation.votes[replica];
  vote.is_outstanding = false;
  if (answer == nullptr) {
    vote.kind = certainly_not_sent ? Vote::Kind::kUnsent : Vote::Kind::kMissing;
    vote.may_have_accepted |= !certainly_not_sent;
    if (mutated(Mutation::kCountMissingAsAccepted)) vote.kind = Vote::Kind::kAccepted;
  } else {
    vote.may_have_accepted |= !context_.faults().trusts_refusals();
    switch (answer->kind) {
      case acceptor::AnswerKind::kOk:
      case acceptor::AnswerKind::kDuplicate: on_accepted(operation, replica, *answer); break;
      case acceptor::AnswerKind::kNeedState:
      case acceptor::AnswerKind::kTorn: {
        ++counters_.need_state;
        // An incomplete copy counts as refused, so that it restarts only after the retry delay.
        const bool was_staged = (proposal.staged & 1u << replica) != 0;
        proposal.staged = static_cast<ReplicaMask>(proposal.staged & ~(1u << replica));
        vote.kind = was_staged ? Vote::Kind::kRefused : Vote::Kind::kLagging;
        if (answer->kind == acceptor::AnswerKind::kTorn && !was_staged) {
          operation.attempt.damage.torn |= bit_of(replica);
        }
        break;
      }
      case acceptor::AnswerKind::kOld:
      case acceptor::AnswerKind::kOldSequence:
        ++counters_.old_sequence;
        vote.kind = Vote::Kind::kOutran;
        break;
      case acceptor::AnswerKind::kError:
        vote.kind = Vote::Kind::kErrored;
        if (!proposal.has_reply && !operation.caller.is_answered) {
          operation.reply.assign("-").append(as_one_line(answer->reply)).append("\r\n");
        }
        break;
      case acceptor::AnswerKind::kStale:
        if (slots_.on_stale(operation, replica, answer->fence_term)) return;
        break;
      case acceptor::AnswerKind::kNack:
        vote.kind = Vote::Kind::kRefused;
        if (!is_lasting(answer->nack)) break;
        proposal.refused_by |= bit_of(replica);
        operation.refusal = as_one_line(answer->reply);
        break;
      default: vote.kind = Vote::Kind::kRefused; break;
    }
  }
  judge(operation);
}

void Proposer::on_fetch_answer(Operation& operation, uint8_t replica,
                               const acceptor::Answer* answer) {
  const bool has_state = sender_.store_fetched(operation, replica, answer);
  if (!has_state && operation.is<Repairing>()) return repairer_.on_fetch_failed(operation);
  judge(operation);
}

void Proposer::judge(Operation& operation) {
  const Proposal& proposal = operation.proposal;
  if (operation.is<Repairing>()) return repairer_.judge(operation);
  const ReplicaMask accepted = operation.voted(Vote::Kind::kAccepted);
  if (operation.set.is_write_quorum(accepted) ||
      (accepted != 0 && mutated(Mutation::kAckBeforeMajority)) ||
      (mutated(Mutation::kTwoAccept) && std::popcount(accepted) >= 2)) {
    return executor_.on_chosen(operation);
  }
  const ReplicaMask errored = operation.voted(Vote::Kind::kErrored);
  if (proposes_the_command(operation) && accepted == 0 &&
      (operation.set.is_read_quorum(errored) ||
       (errored != 0 && mutated(Mutation::kErrorFromOne)))) {
    // The command fails on the chosen base and has changed nothing. Its error is the reply.
    if (!operation.caller.is_answered) operations_.succeed(operation);
    return operations_.finish(operation);
  }
  if (proposal.purpose == Purpose::kClient && operation.set.blocks_writes(proposal.refused_by) &&
      is_certainly_unapplied(operation)) {
    // A confirm must not fail. For a single runner, a forbidden command is only an error reply.
    if (operation.command.step().kind == redis::Step::Kind::kConfirm && !runs_on_one(operation) &&
        operation.plan.body == acceptor::Body::kTransaction && !slots_.is_term_over(operation) &&
        !operation.caller.is_answered) {
      operation.plan.kind = redis::Plan::Kind::kState;
      return propose_delta(operation);
    }
    if (!operation.caller.is_answered) operations_.fail(operation, operation.refusal);
    return operations_.finish(operation);
  }
  if (is_refused_in_doubt(operation) && proposal.purpose == Purpose::kClient &&
      !operation.caller.is_answered) {
    operations_.answer_unknown(operation, operation.refusal);
  }
  const ReplicaMask outstanding = operation.outstanding();
  if (slots_.is_term_over(operation)) {
    // The last answers could only show that the write has failed, if refusals are trusted.
    const bool is_decided =
        !context_.faults().trusts_refusals() &&
        !operation.set.is_write_quorum(static_cast<ReplicaMask>(accepted | outstanding));
    if (outstanding == 0 || is_decided) executor_.give_up(operation);
    return;
  }
  if (proposal.effects == Proposal::Effects::kKnown) return sender_.spread_effects(operation);
  // A replica may lag for long on a large key, which only a sweep repairs. So the next one runs.
  const bool has_run_in_vain =
      runs_on_one(operation) && ((errored | operation.behind()) & proposal.run_on) != 0;
  if (has_run_in_vain && outstanding == 0 && sender_.run_elsewhere(operation)) return;
  const auto lagging =
      static_cast<ReplicaMask>(operation.voted(Vote::Kind::kLagging) & ~proposal.copied_to);
  const ReplicaMask outran = context_.faults().waits_for_every_replica()
                                 ? operation.voted(Vote::Kind::kOutran)
                                 : ReplicaMask{};  // retry() handles them
  if (proposal.is_state_known && outran != 0) return propose_again(operation);
  if (proposal.is_state_known && lagging != 0) return sender_.transfer(operation, lagging);
  if ((lagging | outran) != 0 && accepted != 0) {
    const ReplicaMask holders = operation.untried_sources();
    if (operation.fetch().is_outstanding) return;
    if (holders != 0) return sender_.fetch(operation, holders);
  }
  if (outstanding != 0 && !repeats_early(operation)) return;
  // In a withdrawal the servers give their own state a new version.
  const ReplicaMask full =
      context_.faults().trusts_values() ? full_quorum(operation) : ReplicaMask{};
  if (full != 0) return executor_.withdraw(operation, full);
  timers_.retry_later(operation);
}

void Proposer::retry(Operation& operation) {
  Proposal& proposal = operation.proposal;
  if (slots_.is_term_over(operation)) {
    if (operation.outstanding() == 0) executor_.give_up(operation);
    return;
  }
  if (proposal.attempts < UINT8_MAX) ++proposal.attempts;
  const ReplicaMask accepted = operation.voted(Vote::Kind::kAccepted);
  const auto behind =
      static_cast<ReplicaMask>(operation.behind() | operation.voted(Vote::Kind::kErrored));
  if (behind != 0 && is_certainly_unapplied(operation)) return executor_.restart(operation);
  // The proposal is stuck if a quorum answers but no replica delivers the state, or if a full
  // quorum may still get a lost request. Only a read under a new term can then determine the key's
  // state.
  const bool is_waited_for = !operation.caller.is_answered && proposal.purpose == Purpose::kClient;
  const bool is_stuck =
      !is_waited_for && proposal.copied_to == 0 &&
      (operation.set.is_read_quorum(static_cast<ReplicaMask>(accepted | behind)) ||
       operation.set.is_read_quorum(full_replicas(operation)) || is_refused_in_doubt(operation)) &&
      proposal.attempts >= limits::kAttemptsBeforeTermBump;
  if (is_stuck) {
    slots_.bump_term(operation.key->slot);
    return executor_.give_up(operation);
  }
  if (!context_.faults().waits_for_every_replica() && operation.voted(Vote::Kind::kOutran) != 0) {
    return propose_again(operation);
  }
  operation.fetch().tried = 0;
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    const Vote::Kind kind = operation.votes[i].kind;
    if (kind == Vote::Kind::kUnsent || kind == Vote::Kind::kMissing ||
        kind == Vote::Kind::kRefused || (kind == Vote::Kind::kErrored && proposal.is_state_known)) {
      sender_.send(operation, i);
    }
  }
  judge(operation);
}

bool Proposer::is_refused_in_doubt(const Operation& operation) const {
  const ReplicaMask refused_by = operation.proposal.refused_by;
  return refused_by != 0 && !context_.faults().trusts_refusals() &&
         !operation.set.is_write_quorum(
             static_cast<ReplicaMask>(operation.set.all() & ~refused_by));
}

bool Proposer::repeats_early(const Operation& operation) const {
  if (context_.faults().waits_for_every_replica() || operation.proposal.is_repeated) return false;
  return operation.set.is_write_quorum(
      static_cast<ReplicaMask>(operation.voted(Vote::Kind::kAccepted) | operation.behind()));
}

void Proposer::begin_proposal(Operation& operation, Purpose purpose) {
  Proposal& proposal = operation.proposal;
  operation.enter<Proposing>();
  ASSERT(!slots_.is_term_over(operation));
  ASSERT(slots_.counter() < base::kMaxCounter);
  proposal.purpose = purpose;
  proposal.began_at = context_.now();
  proposal.attempts = 0;
  proposal.is_repeated = false;
  proposal.effects = Proposal::Effects::kNone;
  proposal.copied_to = proposal.staged = proposal.refused_by = 0;
  operation.set.assign(context_.table(), operation.key->slot);
  operation.votes.fill({});
  if (!mutated(Mutation::kReuseVersion) || slots_.counter() == 0) slots_.next_counter();
  proposal.version = {operation.attempt.term, slots_.counter()};
  writes_.on_proposal(operation);
  // The key's state is unknown until the proposal is chosen. The proposal keeps the base.
  if (purpose != Purpose::kClient || !operation.command.needs_base()) {
    operation.key->is_known = false;
  }
}

void Proposer::on_accepted(Operation& operation, uint8_t replica, const acceptor::Answer& answer) {
  Proposal& proposal = operation.proposal;
  const bool is_runner = runs_on_one(operation) && operation.voted(Vote::Kind::kAccepted) == 0;
  if (is_runner) sender_.store_result(operation, replica, answer);
  operation.votes[replica].kind = Vote::Kind::kAccepted;
  if (runs_on_one(operation) && (operation.plan.body == acceptor::Body::kScript ||
                                 operation.plan.body == acceptor::Body::kCommitGroup)) {
    const redis::ScriptEffects effects = redis::effects_of(answer.meta.reply);
    if (!effects.messages.empty()) operation.plan.messages = effects.messages;
    operation.plan.may_make_key |= effects.made_key;
  }
  // The answer to a whole state, a lock or an update may lack the version.
  if (proposal.kind != Proposal::Kind::kState && answer.meta.version == proposal.version) {
    operation.result = {proposal.version, answer.meta.type, answer.meta.expires_at_ms};
    operation.result.mark = redis::mark_of(answer.meta.reply);
  }
  if (operation.is<Repairing>() || !proposes_the_command(operation) || proposal.has_reply ||
      operation.caller.is_answered) {
    return;
  }
  operation.reply.clear();
  proposal.has_reply =
      redis::finish_write(operation.command, operation.plan, answer, operation.reply) &&
      (operation.plan.kind == redis::Plan::Kind::kFull || is_one_reply(operation.reply));
  proposal.has_reply |= mutated(Mutation::kReplyFromAnyReplica);
}

void Proposer::propose_again(Operation& operation) {
  Proposal& proposal = operation.proposal;
  const Purpose purpose = proposal.purpose;
  if (mutated(Mutation::kApplyAgain) && purpose == Purpose::kClient &&
      !operation.command.is_read() && operation.plan.kind == redis::Plan::Kind::kDelta) {
    return executor_.restart(operation);
  }
  bool may_have = false;
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    const Vote& vote = operation.votes[i];
    may_have |= vote.may_have_accepted || vote.is_outstanding ||
                vote.kind == Vote::Kind::kAccepted || vote.kind == Vote::Kind::kMissing;
  }
  const uint8_t attempts = proposal.attempts;
  propose_state(operation, purpose);
  proposal.attempts = attempts;
  proposal.is_repeated = true;
  // If the earlier version may have been accepted, the write can no longer fail for certain.
  if (may_have && operation.is<Proposing>()) operation.votes[0].may_have_accepted = true;
}

}  // namespace quorate::quorum
