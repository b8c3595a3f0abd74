#include "proxy/replicate/proposal_sender.h"

#include <tuple>

#include "backends/redis/dump_format.h"
#include "proxy/replicate/copier.h"
#include "proxy/replicate/limits.h"
#include "proxy/replicate/requests.h"
#include "proxy/replicate/servers.h"

namespace quorate::replicate {

ProposalSender::ProposalSender(const Context& context, Counters& counters, Requests& requests,
                               Servers& servers, Copier& copier)
    : context_(context),
      counters_(counters),
      requests_(requests),
      servers_(servers),
      copier_(copier) {}

void ProposalSender::send(Operation& operation, uint8_t place) {
  const Proposal& proposal = operation.proposal;
  const bool whole =
      proposal.kind == Proposal::Kind::kState ||
      (proposal.is_state_known &&
       (runs_on_one(operation) || operation.votes[place].kind == Vote::Kind::kLagging));
  if (whole) {
    const StateCopy& state = operation.state;
    if (state.form == acceptor::Form::kParts) return copier_.send(operation, place);
    return requests_.ask_vote(operation, place,
                              acceptor::Full{proposal.version, state.form, state.type,
                                             state.expires_at_ms, state.recorded, state.payload});
  }
  const redis::Plan& plan = operation.plan;
  acceptor::Delta delta;
  delta.version = proposal.version;
  delta.base = proposal.base;
  if (proposal.kind == Proposal::Kind::kRenewal) {
    delta.expires_at_ms = operation.state.expires_at_ms;
    delta.body = acceptor::Body::kNothing;
    return requests_.ask_vote(operation, place, delta);
  }
  delta.expires_at_ms = plan.expires_at_ms;
  delta.body = plan.body;
  delta.reply = plan.reply_from;
  delta.arguments = plan.arguments;
  delta.argument_count = plan.argument_count;
  delta.shown_keys = plan.shown_keys;
  delta.now_us = context_.wall_us();
  if (plan.kind == redis::Plan::Kind::kState) delta.largest_base = limits::kLargestState;
  requests_.ask_vote(operation, place, delta);
}

void ProposalSender::transfer(Operation& operation, PlaceMask lagging) {
  for (uint8_t i = 0; i < operation.set.count; ++i) {
    if ((lagging & 1u << i) == 0) continue;
    ++counters_.transfers;
    send(operation, i);
  }
}

void ProposalSender::run_on_one(Operation& operation) {
  for (uint8_t i = 0; i < operation.set.count; ++i) operation.votes[i].kind = Vote::Kind::kLagging;
  const int runner = runner_of(operation);
  if (runner < 0) return;
  operation.proposal.run_on = static_cast<PlaceMask>(1u << runner);
  operation.proposal.tried_runners |= operation.proposal.run_on;
  send(operation, static_cast<uint8_t>(runner));
}

bool ProposalSender::run_elsewhere(Operation& operation) {
  Proposal& proposal = operation.proposal;
  if (!is_certainly_unapplied(operation)) return false;
  const auto others = static_cast<PlaceMask>(operation.set.all() & ~proposal.run_on);
  if (others == 0) return false;
  // The oldest release goes first: a newer minority must not write data that the majority cannot
  // hold.
  const uint8_t next = servers_.oldest_of(operation.set, others);
  proposal.run_on |= bit_of(next);
  send(operation, next);
  return true;
}

void ProposalSender::fetch(Operation& operation, PlaceMask from) {
  const uint8_t place = source_of(operation, from);
  operation.fetch().is_outstanding = true;
  operation.fetch().tried |= bit_of(place);
  // A single runner's state is never split: kLargestState bounds it, and a client is waiting.
  const uint64_t largest =
      runs_on_one(operation) ? 0 : context_.options().part_size * limits::kPartsAtOnce;
  requests_.ask(operation, place, acceptor::DumpAt{operation.proposal.version, largest},
                About::kFetch, operation.step);
}

bool ProposalSender::store_fetched(Operation& operation, uint8_t place,
                                   const acceptor::Answer* answer) {
  operation.fetch().is_outstanding = false;
  if (answer == nullptr || answer->kind != acceptor::AnswerKind::kOk || answer->blank) return false;
  StateCopy& state = operation.state;
  state.form = answer->form;
  state.type = answer->form == acceptor::Form::kDeleted ? acceptor::Type::kNone : answer->meta.type;
  state.expires_at_ms = answer->meta.expires_at_ms;
  state.recorded.assign(answer->meta.reply);
  state.payload.assign(answer->state);
  state.elements = answer->elements;
  state.memory = answer->memory;
  fit_state_to_replicas(operation, place);
  operation.proposal.is_state_known = true;
  operation.fetch().tried = static_cast<PlaceMask>(operation.fetch().tried & ~(1u << place));
  return true;
}

int ProposalSender::runner_of(const Operation& operation) {
  const ReplicaSet& set = operation.set;
  int runner = -1;
  std::tuple<bool, bool, uint32_t> best;
  const uint32_t first = servers_.next_turn();
  for (uint8_t i = 0; i < set.count; ++i) {
    const auto place = static_cast<uint8_t>((first + i) % set.count);
    const std::tuple rank(servers_.is_avoided(set.places[place]),
                          (operation.proposal.tried_runners & 1u << place) != 0,
                          servers_.release_of(set.places[place]));
    if (runner >= 0 && rank >= best) continue;
    runner = place;
    best = rank;
  }
  return runner;
}

uint8_t ProposalSender::source_of(const Operation& operation, PlaceMask holders) const {
  const uint8_t oldest = servers_.oldest_of(operation.set, holders);
  const auto others = static_cast<PlaceMask>(holders & ~(1u << oldest));
  // After a failure another holder is tried, because the first holder's dump may be the cause.
  return operation.check.failed_copies > 0 && others != 0
             ? servers_.oldest_of(operation.set, others)
             : oldest;
}

void ProposalSender::fit_state_to_replicas(Operation& operation, uint8_t source) const {
  const ReplicaSet& set = operation.set;
  StateCopy& state = operation.state;
  state.obstacle = {};
  if (state.form != acceptor::Form::kDump) return;
  const uint32_t oldest = servers_.release_of(set.places[servers_.oldest_of(set, set.all())]);
  if (oldest < servers_.release_of(set.places[source])) {
    state.obstacle = redis::rewrite_dump_for(oldest, state.payload);
  }
}

}  // namespace quorate::replicate
