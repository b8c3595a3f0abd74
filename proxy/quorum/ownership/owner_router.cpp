#include "proxy/quorum/ownership/owner_router.h"

#include <algorithm>

#include "backends/redis/quorum/commit_group.h"
#include "consensus/base/random.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/in_doubt_writes.h"
#include "proxy/quorum/ownership/peers.h"
#include "proxy/quorum/ownership/slot_handover.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/timers.h"

namespace quorate::quorum {

namespace {

bool is_bound_to_term(const Operation& operation) {
  return operation.command.step().is_bound_to_term();
}

/// Returns Output::Forwarded::timeout, with which the outcome arrives before the caller's deadline.
base::Duration timeout_at_owner(const Context& context, const Operation& operation) {
  const base::Instant due = context.now() + context.time_for_reply();
  if (operation.caller.deadline >= due + context.forwarded_timeout() ||
      operation.identity.is_query || !context.table().has_commit_groups()) {
    return {};
  }
  return std::max<base::Duration>(operation.caller.deadline - due, std::chrono::milliseconds(1));
}

}  // namespace

OwnerRouter::OwnerRouter(const OwnerRouterDependencies& dependencies)
    : OwnerRouterDependencies(dependencies),
      waiting_(cluster::kSlots),
      last_request_id_(base::Random(context_.options().seed).next() >> 16) {}

void OwnerRouter::route(Operation& operation) {
  operation.enter<Routing>();
  if (is_bound_to_term(operation)) [[unlikely]]
    return run_under_term(operation);
  if (operation.caller.origin == Origin::kExpiry) return run_here(operation);
  if (dissolves(operation)) return;
  const uint16_t slot = operation.key->slot;
  const Slot& state = slots_[slot];
  cluster::SessionId to = slots_.owner_of(slot);
  if (to == cluster::SessionId{} || !peers_.is_reachable(to)) {
    const cluster::SessionId candidate = peers_.candidate_of(slot, to);
    if (candidate == context_.self() && context_.has_session() &&
        context_.is_for_this_worker(slot) && !context_.is_leaving() &&
        state.stage == Slot::Stage::kNotOurs && slots_.begin_install(slot)) {
      ++counters_.emergencies;
      to = context_.self();
      slots_.presume_owner(slot, to);
    } else if (candidate != cluster::SessionId{} &&
               (candidate != context_.self() || !context_.is_for_this_worker(slot))) {
      to = candidate;  // this may be another worker of this process
    }
  }
  if (to == context_.self() && to != cluster::SessionId{} && context_.is_for_this_worker(slot)) {
    return run_here(operation);
  }
  if (to == cluster::SessionId{}) return timers_.retry_later(operation);
  if (operation.caller.origin == Origin::kForwarded && !mutated(Mutation::kHopTwice)) {
    return end_as_not_owner(operation);
  }
  forward(operation, to);
}

void OwnerRouter::route_later(Operation& operation) {
  operation.enter<Routing>();
  timers_.retry_later(operation);
}

void OwnerRouter::run_here(Operation& operation) {
  if (is_bound_to_term(operation)) [[unlikely]]
    return run_under_term(operation);
  if (dissolves(operation)) return;
  const uint16_t slot = operation.key->slot;
  const Slot& state = slots_[slot];
  const bool keeps = state.stage == Slot::Stage::kOwned && !state.is_released;
  if (operation.caller.origin == Origin::kExpiry && (!keeps || context_.is_leaving())) {
    operation.caller.is_answered = true;  // an expiry is no reason to take or to keep a slot
    return operations_.finish(operation);
  }
  if (state.stage == Slot::Stage::kOwned) {
    if (context_.is_leaving()) {  // the slot's next owner executes the command
      operations_.set_executing(operation, false);
      const bool is_forwarded = operation.caller.origin == Origin::kForwarded;
      return is_forwarded ? end_as_not_owner(operation) : route_later(operation);
    }
    if (operation.caller.origin == Origin::kForwarded &&
        !may_run_after(operation.identity, {state.term, slots_.counter()})) {
      return tell_terms(operation);
    }
    operations_.set_executing(operation, true);
    return listener_.execute(operation);
  }
  operations_.set_executing(operation, false);
  if (state.stage == Slot::Stage::kNotOurs &&
      (context_.is_leaving() || !slots_.begin_install(slot))) {
    return route_later(operation);
  }
  slots_.hurry_install(slot);
  operation.enter<WaitingForSlot>();
  waiting_[slot].push_back(operation.ref());
}

bool OwnerRouter::may_run_here(const Operation& forwarded) const {
  const uint16_t slot = forwarded.key->slot;
  const Slot& state = slots_[slot];
  return state.stage == Slot::Stage::kOwned && !state.is_released && !context_.is_leaving() &&
         slots_.owner_of(slot) == context_.self() &&
         (may_run_after(forwarded.identity, {state.term, slots_.counter()}) ||
          mutated(Mutation::kMemberUnderAnyTerm));
}

bool OwnerRouter::dissolves(Operation& operation) {
  if (operation.identity.is_query) return false;
  for (const Operation* member = operation.members; member != nullptr; member = member->next) {
    if (member->caller.origin != Origin::kForwarded || may_run_here(*member)) continue;
    operations_.end_with(operation, End::kNotApplied, kNoReply);
    return true;
  }
  return false;
}

void OwnerRouter::tell_terms(Operation& operation) {
  if (!context_.table().has_commit_groups() || context_.now() < next_term_list_at_)
    return operations_.end_with(operation, End::kNotApplied, kNoReply);
  next_term_list_at_ = context_.now() + limits::kTermListPause;
  operations_.end_with(operation, End::kNotApplied, list_terms(slots_));
}

void OwnerRouter::run_under_term(Operation& step) {
  const Slot& state = slots_[step.key->slot];
  const bool is_its_term =
      state.term == step.command.step().transaction.term || mutated(Mutation::kCommitUnderAnyTerm);
  if (state.stage != Slot::Stage::kOwned || !is_its_term) {
    return operations_.end_with(step, End::kFailed,
                                "-TRYAGAIN the transaction coordinator has changed\r\n");
  }
  operations_.set_executing(step, true);
  listener_.execute(step);
}

void OwnerRouter::release_waiting(uint16_t slot) {
  const Slot& state = slots_[slot];
  for (size_t i = 0; i < waiting_[slot].size(); ++i) {
    Operation* operation = operations_.find(waiting_[slot][i]);
    if (operation == nullptr || !operation->is<WaitingForSlot>()) continue;
    operation->enter<Routing>();
    if (state.stage == Slot::Stage::kOwned) {
      run_here(*operation);
    } else {
      timers_.retry_later(*operation);
    }
  }
  if (state.stage != Slot::Stage::kInstalling) waiting_[slot].clear();
}

void OwnerRouter::fail_without_quorum(Operation& operation) {
  operations_.fail(operation,
                   "CLUSTERDOWN no quorum for slot " + std::to_string(operation.key->slot));
  handover_.offer_if_stuck(operation.key->slot);
}

void OwnerRouter::on_in_doubt(Operation& operation) {
  const Proposal& proposal = operation.proposal;
  if (proposal.is_repeated || !operation.plan.messages.empty() ||
      !can_be_settled(context_, operation.command)) {
    operations_.answer_unknown(operation);
    return operations_.finish(operation);
  }
  if (!proposal.has_reply) operation.reply.assign(kNoReply);
  if (operation.caller.origin != Origin::kForwarded) {
    operation.identity = {};  // an earlier forward may have had a tag
    return settle_by_version(operation, proposal.version, operation.reply);
  }
  operations_.answer(operation, End::kInDoubt);
  operations_.finish(operation);
}

void OwnerRouter::settle_by_version(Operation& operation, const base::Version& version,
                                    std::string_view reply) {
  if (version.counter == 0 || !can_be_settled(context_, operation.command))
    return end_lost_write(operation);
  operation.identity = {
      operation.identity.request_id, {version.term, version.counter - 1}, version, true};
  operation.reply_if_applied.assign(reply != kNoReply ? reply : std::string_view());
  route(operation);
}

void OwnerRouter::on_verdict(Operation& query) {
  operations_.set_executing(query, false);
  const std::string_view record = query.record.empty() ? kNoReply : query.record;
  if (query.caller.origin != Origin::kForwarded)
    return end_settlement(query, query.attempt.verdict, record);
  operations_.end_with(query, query.attempt.verdict, record);
}

void OwnerRouter::end_settlement(Operation& operation, End verdict, std::string_view record) {
  operation.identity = {};
  if (verdict != End::kNotApplied &&
      (verdict != End::kApplied || !recover_reply(operation, record))) {
    return end_lost_write(operation);
  }
  ++counters_.settled_writes;
  operation.proposal.has_reply = false;
  if (verdict == End::kNotApplied) return route(operation);
  operations_.succeed(operation);
  operations_.finish(operation);
}

void OwnerRouter::on_forward(ForwardedCommandId id, const redis::QuorumCommand& command,
                             base::Term seen, const WriteIdentity& identity,
                             base::Duration timeout) {
  const std::string_view refused = "-TRYAGAIN the owner of the slot has too much to do\r\n";
  const uint16_t slot =
      context_.has_table() ? context_.table().slot_of(command.key()) : uint16_t{0};
  if (!context_.has_table() || !context_.is_for_this_worker(slot) || !context_.has_session() ||
      (identity.is_set() && !can_be_settled(context_, command))) {
    output_.forwarded_commands_ended.push_back({id, End::kNotOwner, "0:0"});
    return;
  }
  const uint32_t reserve = command.step().frees_keys() ? limits::kForwardedLockSteps : 0;
  if (operations_.count(Origin::kForwarded) >= limits::kOperations + reserve) {
    output_.forwarded_commands_ended.push_back({id, End::kFailed, refused});
    return;
  }
  slots_.note_seen_by_peer(slot, seen);
  // The sender knows the same fence and still chose this proxy, which the group has recorded. So
  // the proxy that set the fence no longer has the slot.
  if (context_.table().slot(slot).owner == context_.self() && seen == slots_[slot].seen &&
      !context_.is_leaving()) {
    slots_.presume_owner(slot, context_.self());
  }
  Operation& operation = operations_.add(Origin::kForwarded, static_cast<uint64_t>(id), command);
  operation.identity = identity;
  timers_.arm_deadline(Timer::kForwardedDeadline, operation, context_.forwarded_timeout());
  if (timeout > base::Duration{} && timeout < context_.forwarded_timeout())
    timers_.shorten_deadline(operation, timeout);
  const cluster::SessionId owner = slots_.owner_of(slot);
  const bool to_another =
      owner != context_.self() && owner != cluster::SessionId{} && peers_.is_reachable(owner);
  if (!to_another || mutated(Mutation::kHopTwice)) return;
  // Reply at once, so that the forwarded command does not queue behind this proxy's own forwards.
  end_as_not_owner(operation);
}

void OwnerRouter::on_forward_reply(ForwardId id, End end, std::string_view reply,
                                   const OwnerVersion& owner) {
  const auto number = static_cast<uint64_t>(id);
  Operation* found = operations_.at(static_cast<uint32_t>(number));
  if (found == nullptr || !found->is<Forwarded>()) return;
  Operation& operation = *found;
  const auto [to, stamp, sent_at] = operation.as<Forwarded>();
  if (stamp != number >> 32) return;
  const uint16_t slot = operation.key->slot;
  const bool is_congested = end == End::kNotDelivered && !reply.empty();
  if (is_congested || operation.command.size() > limits::kWarmBytes) peers_.clear_congested(to);
  if (end != End::kInDoubt && !owner.version.is_zero()) {
    if (end == End::kNotApplied) owner_versions_.note_list(reply, owner, context_.table());
    owner_versions_.note(slot, owner);
  }
  if (operation.identity.is_query && end != End::kNotOwner && end != End::kNotDelivered) {
    return end_settlement(operation, end, reply);
  }
  switch (end) {
    case End::kNotApplied: return route(operation);
    case End::kInDoubt: return settle_by_version(operation, owner.version, reply);
    case End::kApplied: return end_lost_write(operation);  // the peer is faulty
    case End::kNotOwner:
      if (const auto seen = base::parse_term(reply)) slots_.note_seen_by_peer(slot, *seen);
      if (slots_[slot].owner == to) slots_.presume_owner(slot, {});
      // Each proxy takes the other for the owner, because the group's record and a fence crossed.
      // With a group, the recorded owner ends that. It may be just about to take the slot.
      if (cluster::SessionId{slots_[slot].seen.session} == context_.self() &&
          !context_.has_leader() && context_.is_for_this_worker(slot) && !context_.is_leaving()) {
        slots_.presume_owner(slot, context_.self());
      }
      return route_later(operation);
    case End::kNotDelivered:
      operation.enter<Routing>();
      if (is_congested) {
        peers_.mark_congested(to);
        return timers_.arm(Timer::kNoRoom, operation, limits::kNoRoomDelay);
      }
      peers_.mark_unreachable(to);
      return timers_.retry_later(operation);
    case End::kUnknown:
      if (mutated(Mutation::kForwardAgain)) return route(operation);
      if (operation.command.changes_nothing()) {  // a read applies nothing
        operations_.fail(operation, "TRYAGAIN there was no room for the reply of the slot's owner");
        return operations_.finish(operation);
      }
      [[fallthrough]];
    case End::kSucceeded:
    case End::kFailed:
      if (reply.empty()) {  // the peer is faulty
        operations_.answer_unknown(operation);
        return operations_.finish(operation);
      }
      operation.reply.assign(reply);
      operations_.answer(operation, end);
      if (end == End::kSucceeded && delays_next_group(operation, sent_at)) return;
      return operations_.finish(operation);
  }
}

bool OwnerRouter::delays_next_group(Operation& group, base::Instant sent_at) {
  const uint32_t members = group.command.member_count();
  if (members < limits::kCommitSiblings || context_.now() - sent_at < 2 * limits::kCommitDelay)
    return false;
  // A group that is half full gains too little.
  uint32_t room = redis::kMaxGroupMembers / 2;
  size_t bytes = 0;
  for (const Operation* waiting = group.next; waiting != nullptr; waiting = waiting->next) {
    bytes += waiting->command.size();
    if (--room == 0 || bytes > redis::kMaxGroupBytes / 2) return false;
  }
  group.enter<CommitDelay>().awaited = std::min(members, room);
  timers_.arm(Timer::kCommitDelay, group, limits::kCommitDelay);
  return true;
}

void OwnerRouter::on_forward_timeout(Operation& operation) {
  if (!operation.command.changes_nothing()) return end_lost_write(operation);
  operations_.fail(operation, "TRYAGAIN the owner of the slot did not answer");
  operations_.finish(operation);
}

void OwnerRouter::on_peer_lost(cluster::SessionId session) {
  peers_.mark_unreachable(session);
  for (const auto& operation : operations_.all()) {
    if (!operation->is<Forwarded>() || operation->as<Forwarded>().to != session) continue;
    if (operation->command.changes_nothing() || mutated(Mutation::kForwardAgain)) {
      route(*operation);
    } else if (WriteIdentity& identity = operation->identity;
               identity.is_set() && !mutated(Mutation::kLostForwardIsFailed)) {
      if (!identity.is_query) operation->reply_if_applied.clear();
      identity.is_query = !identity.after.is_zero();  // no owner runs a write that names no term
      route(*operation);
    } else {
      end_lost_write(*operation);
    }
  }
}

void OwnerRouter::forward(Operation& operation, cluster::SessionId to) {
  if (operation.command.size() > limits::kWarmBytes && peers_.waits_for_room(to)) {
    return timers_.arm(Timer::kNoRoom, operation, limits::kNoRoomDelay);
  }
  if (++forward_stamp_ == 0) forward_stamp_ = 1;
  operation.enter<Forwarded>() = {to, forward_stamp_, context_.now()};
  ++counters_.forwards;
  if (!operation.identity.is_query) {
    // Another worker of this process cannot be lost.
    const bool is_tagged = to != context_.self() && can_be_settled(context_, operation.command);
    operation.identity = {};
    operation.record.clear();
    if (is_tagged)
      operation.identity = {++last_request_id_, owner_versions_.of(operation.key->slot, to)};
  }
  output_.forwarded.push_back({ForwardId{uint64_t{forward_stamp_} << 32 | operation.index}, to,
                               operation.key->slot, slots_[operation.key->slot].seen,
                               &operation.command, operation.identity,
                               timeout_at_owner(context_, operation)});
  if (operation.key->may_have_steps) operations_.wake(*operation.key);
}

void OwnerRouter::end_as_not_owner(Operation& operation) {
  const base::Term seen = slots_[operation.key->slot].seen;
  operations_.end_with(operation, End::kNotOwner, base::to_string(seen));
}

void OwnerRouter::end_lost_write(Operation& operation) {
  if (mutated(Mutation::kLostForwardIsFailed)) {
    operations_.fail(operation, "TRYAGAIN");
  } else {
    operations_.answer_unknown(operation);
  }
  operations_.finish(operation);
}

}  // namespace quorate::quorum
