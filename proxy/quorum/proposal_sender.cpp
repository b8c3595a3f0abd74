#include "proxy/quorum/proposal_sender.h"

#include <tuple>

#include "backends/redis/quorum/dump_format.h"
#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/repair/large_value_copier.h"
#include "proxy/quorum/servers.h"

namespace quorate::quorum {

void ProposalSender::send(Operation& operation, uint8_t replica) {
  const Proposal& proposal = operation.proposal;
  if (proposal.effects == Proposal::Effects::kSent && (proposal.staged & bit_of(replica)) == 0 &&
      operation.votes[replica].kind != Vote::Kind::kLagging) {
    return send_effects(operation, replica);
  }
  const bool whole =
      proposal.kind == Proposal::Kind::kState ||
      (proposal.is_state_known &&
       (runs_on_one(operation) || operation.votes[replica].kind == Vote::Kind::kLagging));
  if (whole) {
    const StateCopy& state = operation.state;
    if (state.form == acceptor::Form::kParts) return copier_.send(operation, replica);
    const bool is_about_lock =
        operation.result.holder() != nullptr || operation.command.step().ends_lock();
    return requests_.ask_vote(
        operation, replica,
        acceptor::Full{proposal.version, state.form, state.type, state.expires_at_ms,
                       state.recorded, state.payload, is_about_lock});
  }
  const redis::Plan& plan = operation.plan;
  acceptor::Delta delta;
  delta.version = proposal.version;
  delta.base = proposal.base;
  delta.base_type = proposal.base_type;
  if (proposal.kind == Proposal::Kind::kRewrite) {
    delta.expires_at_ms = operation.state.expires_at_ms;
    delta.body = acceptor::Body::kNothing;
    if (redis::looks_like_mark(operation.state.recorded)) delta.mark = operation.state.recorded;
    return requests_.ask_vote(operation, replica, delta);
  }
  delta.expires_at_ms = plan.expires_at_ms;
  delta.body = plan.body;
  delta.reply = plan.reply_from;
  delta.arguments = plan.arguments;
  delta.argument_count = plan.argument_count;
  delta.shown_keys = plan.shown_keys;
  delta.reply_room = operation.command.reply_room();
  delta.mark = plan.mark.empty() ? operation.record : plan.mark;
  const auto commit_us = static_cast<int64_t>(operation.command.step().time_us);
  delta.now_us = commit_us != 0 ? commit_us : context_.wall_us();
  if (plan.kind == redis::Plan::Kind::kState) delta.largest_whole = largest_whole();
  requests_.ask_vote(operation, replica, delta);
}

void ProposalSender::transfer(Operation& operation, ReplicaMask lagging) {
  for (const uint8_t i : operation.set.each(lagging)) {
    ++counters_.transfers;
    send(operation, i);
  }
}

bool ProposalSender::may_run_on_all(const Operation& operation) const {
  if (operation.plan.kind != redis::Plan::Kind::kDelta) return false;
  const acceptor::Body body = operation.plan.body;
  if (body != acceptor::Body::kTransaction && body != acceptor::Body::kCommitGroup) return true;
  // Both go on after an error, so nobody would notice an error of only one release.
  const ReplicaSet& set = operation.set;
  for (uint8_t i = 1; i < set.count; ++i) {
    if (servers_.release_of(set.replicas[i]) != servers_.release_of(set.replicas[0])) return false;
  }
  return true;
}

void ProposalSender::run_on_one(Operation& operation) {
  operation.plan.kind = redis::Plan::Kind::kState;
  for (uint8_t i = 0; i < operation.set.count; ++i) operation.votes[i].kind = Vote::Kind::kLagging;
  const int runner = runner_of(operation);
  if (runner < 0) return;
  operation.proposal.run_on = static_cast<ReplicaMask>(1u << runner);
  operation.proposal.tried_runners |= operation.proposal.run_on;
  send(operation, static_cast<uint8_t>(runner));
}

void ProposalSender::store_result(Operation& operation, uint8_t replica,
                                  const acceptor::Answer& answer) {
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    Vote& vote = operation.votes[i];
    if (vote.kind == Vote::Kind::kErrored) vote.kind = Vote::Kind::kLagging;
  }
  const bool is_taken_for_one =
      answer.kind == acceptor::AnswerKind::kDuplicate && mutated(Mutation::kResultOfLostAnswer);
  if (!answer.has_result && !is_taken_for_one) return;
  if (answer.form != acceptor::Form::kEffects) return store_state(operation, replica, answer);
  operation.effects.bulks.assign(answer.state);
  operation.effects.count = static_cast<uint32_t>(answer.elements);
  operation.proposal.effects = Proposal::Effects::kKnown;
}

void ProposalSender::spread_effects(Operation& operation) {
  operation.proposal.effects = Proposal::Effects::kSent;
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    if (operation.votes[i].kind != Vote::Kind::kAccepted) send_effects(operation, i);
  }
}

bool ProposalSender::run_elsewhere(Operation& operation) {
  Proposal& proposal = operation.proposal;
  if (!is_certainly_unapplied(operation)) return false;
  const auto others = static_cast<ReplicaMask>(operation.set.all() & ~proposal.run_on);
  if (others == 0) return false;
  // A retry must not ask an earlier runner again: two runners would give one version two states.
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    Vote& vote = operation.votes[i];
    if (vote.kind != Vote::Kind::kErrored) vote.kind = Vote::Kind::kLagging;
  }
  // The oldest release goes first: a newer minority must not write data that the majority cannot
  // hold.
  const uint8_t next = servers_.oldest_of(operation.set, others);
  proposal.run_on |= bit_of(next);
  send(operation, next);
  return true;
}

void ProposalSender::fetch(Operation& operation, ReplicaMask from) {
  const uint8_t replica = source_of(operation, from);
  operation.fetch().is_outstanding = true;
  operation.fetch().tried |= bit_of(replica);
  requests_.ask(operation, replica,
                acceptor::DumpAt{operation.proposal.version, largest_whole(),
                                 context_.options().largest_reply()},
                About::kFetch, operation.step);
}

bool ProposalSender::store_fetched(Operation& operation, uint8_t replica,
                                   const acceptor::Answer* answer) {
  operation.fetch().is_outstanding = false;
  if (answer == nullptr || answer->kind != acceptor::AnswerKind::kOk || answer->blank) return false;
  store_state(operation, replica, *answer);
  operation.fetch().tried = static_cast<ReplicaMask>(operation.fetch().tried & ~(1u << replica));
  return true;
}

void ProposalSender::send_effects(Operation& operation, uint8_t replica) {
  requests_.ask_vote(operation, replica,
                     acceptor::Delta{.version = operation.proposal.version,
                                     .base = operation.proposal.base,
                                     .expires_at_ms = operation.result.expires_at_ms,
                                     .body = acceptor::Body::kEffects,
                                     .arguments = operation.effects.bulks,
                                     .argument_count = operation.effects.count,
                                     .mark = operation.record});
}

void ProposalSender::store_state(Operation& operation, uint8_t source,
                                 const acceptor::Answer& answer) {
  StateCopy& state = operation.state;
  state.form = answer.form;
  state.type = answer.form == acceptor::Form::kDeleted ? acceptor::Type::kNone : answer.meta.type;
  state.expires_at_ms = answer.meta.expires_at_ms;
  state.recorded.assign(answer.meta.reply, 0, answer.meta.reply.size() - answer.unstored);
  state.payload.assign(answer.state);
  state.elements = answer.elements;
  state.memory = answer.memory;
  fit_state_to_replicas(operation, source);
  operation.proposal.is_state_known = true;
}

uint64_t ProposalSender::largest_whole() const {
  return context_.options().part_size * limits::kPartsAtOnce;
}

int ProposalSender::runner_of(const Operation& operation) {
  const ReplicaSet& set = operation.set;
  int runner = -1;
  std::tuple<bool, bool, uint32_t, bool> best;
  const ReplicaMask distant = servers_.distant_of(set);
  const uint32_t first = servers_.next_turn();
  for (uint8_t i = 0; i < set.count; ++i) {
    const auto replica = static_cast<uint8_t>((first + i) % set.count);
    const std::tuple rank(servers_.is_avoided(set.replicas[replica]),
                          (operation.proposal.tried_runners & 1u << replica) != 0,
                          servers_.release_of(set.replicas[replica]),
                          (distant & bit_of(replica)) != 0);
    if (runner >= 0 && rank >= best) continue;
    runner = replica;
    best = rank;
  }
  return runner;
}

uint8_t ProposalSender::source_of(const Operation& operation, ReplicaMask holders) const {
  const uint8_t oldest = servers_.oldest_of(operation.set, holders);
  const auto others = static_cast<ReplicaMask>(holders & ~(1u << oldest));
  // After a failure another holder is tried, because the first holder's dump may be the cause.
  return operation.check.failed_copies > 0 && others != 0
             ? servers_.oldest_of(operation.set, others)
             : oldest;
}

void ProposalSender::fit_state_to_replicas(Operation& operation, uint8_t source) const {
  const ReplicaSet& set = operation.set;
  StateCopy& state = operation.state;
  state.incompatibility = {};
  if (state.form != acceptor::Form::kDump) return;
  const uint32_t oldest = servers_.release_of(set.replicas[servers_.oldest_of(set, set.all())]);
  if (oldest < servers_.release_of(set.replicas[source])) {
    state.incompatibility = redis::rewrite_dump_for(oldest, state.payload).value_or("");
  }
}

}  // namespace quorate::quorum
