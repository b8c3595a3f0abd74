#include "proxy/quorum/executor.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "backends/redis/quorum/command_reply.h"
#include "backends/redis/quorum/commit_group.h"
#include "backends/redis/quorum/write_plan.h"
#include "proxy/quorum/gc/expirer.h"
#include "proxy/quorum/gc/tombstones.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/in_doubt_writes.h"
#include "proxy/quorum/ownership/owner_router.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/proposer.h"
#include "proxy/quorum/reads/owner_reader.h"
#include "proxy/quorum/repair/copy_error_tracker.h"
#include "proxy/quorum/repair/repairer.h"
#include "proxy/quorum/replica_set.h"
#include "proxy/quorum/servers.h"
#include "proxy/quorum/transactions/lock_waits.h"
#include "proxy/quorum/transactions/step_plan.h"

namespace quorate::quorum {

void Executor::start(Operation& operation) {
  const uint16_t slot = operation.key->slot;
  operation.attempt = {.term = slots_[slot].term};
  if (operation.identity.is_query) [[unlikely]] {
    operation.attempt.damage.is_suspected = true;  // a replica that is not read may have the write
    return owner_reader_.start(operation);
  }
  if (operation.caller.origin == Origin::kExpiry && is_known_to_have_expired(operation)) {
    return proposer_.propose_deleted(operation, Purpose::kExpire);
  }
  if (operation.command.is_read()) return owner_reader_.start(operation);
  if (!is_base_cached(operation) &&
      (operation.command.needs_base() || may_be_locked(*operation.key))) {
    return owner_reader_.start(operation);
  }
  // Read first if the quorum seems lost: the write then fails for certain instead of ending
  // unknown.
  if (servers_.seems_without_quorum(slot)) return owner_reader_.start(operation);
  make_plan(operation);
}

void Executor::reply_to_read(Operation& operation, acceptor::Meta meta, std::string_view value) {
  if (!meta.present() && operation.command.id() == wire::RedisCommand::kWatch) {
    meta.version = {operation.attempt.term, slots_.counter()};
    absent_keys_.note_absent(operation.key->hash, meta.version);
  }
  if (operation.caller.origin == Origin::kExpiry) {
    expirer_.note_state(*operation.key, meta.present(), meta.expires_at_ms, false);
  }
  operation.reply.clear();
  redis::finish_read(operation.command, meta, value, context_.wall_ms(), operation.reply);
  if (!operation.caller.is_answered) operations_.succeed(operation);
  operations_.finish(operation);
}

void Executor::make_plan(Operation& operation, std::string_view read_reply) {
  const Key& key = *operation.key;
  redis::BaseState base = is_base_cached(operation) ? key.base : redis::BaseState{};
  if (const auto watched = operation.command.watched()) {
    base.stayed_absent = watched->version.term == operation.attempt.term &&
                         absent_keys_.is_absent_since(key.hash, watched->version);
  }
  base.group_members = key.group_members;
  const bool needs_base = operation.command.needs_base();
  const redis::TransactionId* holder = base.holder();
  const bool is_kept = holder != nullptr && !mutated(Mutation::kExpireLockedKey);
  if (needs_base && base.present() && context_.has_expired(base.expires_at_ms) && !is_kept) {
    operation.attempt.is_plan_made = false;
    return proposer_.propose_deleted(operation, Purpose::kExpire);
  }
  if (holder != nullptr && lock_waits_.blocks(operation, *holder)) return;
  if (operation.command.is_coordinated()) [[unlikely]] {
    plan_step(operation.command, base, read_reply, operation.plan);
  } else {
    redis::plan_write(operation.command, base, read_reply, context_.wall_ms(), operation.plan);
  }
  operation.attempt.is_plan_made = true;
  make_record(operation, is_base_cached(operation) ? &base : nullptr);
  switch (operation.plan.kind) {
    case redis::Plan::Kind::kReply:
      if (!operation.attempt.has_owner_read && !mutated(Mutation::kReplyWithoutConfirmation)) {
        operation.attempt.is_plan_made = false;
        return owner_reader_.start(operation);
      }
      if (!operation.plan.messages.empty()) output_.published.push_back(operation.plan.messages);
      operation.reply.assign(operation.plan.reply);
      if (!operation.caller.is_answered) operations_.succeed(operation);
      return operations_.finish(operation);
    case redis::Plan::Kind::kRead: return owner_reader_.start(operation);
    case redis::Plan::Kind::kFull:
      operation.state.form = operation.plan.form;
      operation.state.type = operation.plan.type;
      operation.state.expires_at_ms = operation.plan.expires_at_ms;
      operation.state.recorded.assign(operation.record);
      operation.state.payload.assign(operation.plan.payload);
      return proposer_.propose_full(operation, Purpose::kClient);
    case redis::Plan::Kind::kDelta:
    case redis::Plan::Kind::kState: return proposer_.propose_delta(operation);
  }
}

void Executor::on_chosen(Operation& operation) {
  const Proposal& proposal = operation.proposal;
  Key& key = *operation.key;
  if (operation.attempt.damage.is_loss) copy_errors_.note_lost_key(key.name);
  operation.attempt.damage = {};
  if (proposal.purpose == Purpose::kReconcile)
    former_writes_.note_chosen(operation, operation.attempt.reconciled);
  operation.result.version = proposal.version;
  if (operation.result.present()) absent_keys_.note_made(key.hash);
  if (!slots_.is_term_over(operation)) {
    key.base = operation.result;
    key.known_term = operation.attempt.term;
    key.is_known = true;
    const bool is_locked = key.base.holder() != nullptr && !mutated(Mutation::kLockedNamesNotKept);
    slots_.locked_keys().note(key.slot, key.name, is_locked);
    expirer_.note_state(key, key.base.present(), key.base.expires_at_ms, is_locked);
    if (!key.base.present() && !is_locked) tombstones_.add(key.slot, key.name, proposal.version);
  } else {
    key.is_known = false;
  }
  const ReplicaMask lagging =
      context_.faults().waits_for_every_replica() ? operation.behind() : ReplicaMask{};
  if (operation.is_sweep()) return repairer_.start(operation, lagging);
  if (proposal.purpose != Purpose::kClient) {
    if (operation.attempt.is_withdrawing_command) return on_withdrawn(operation);
    if (operation.caller.origin == Origin::kExpiry) operation.caller.is_answered = true;
    if (operation.caller.is_answered) return operations_.finish(operation);
    if (operation.identity.is_query) return end_query(operation);
    if (slots_.is_term_over(operation)) return give_up(operation);
    operation.attempt.has_owner_read = true;
    if (!context_.faults().trusts_values()) return go_on_from_result(operation);
    if (operation.command.is_read()) return owner_reader_.start(operation);
    operation.attempt.is_plan_made = false;
    return make_plan(operation);
  }
  counters_.writes += std::min(adapt_group_size(operation), operation.command.write_count());
  if (operation.plan.may_make_key) absent_keys_.note_made(key.hash);
  if (!operation.plan.messages.empty()) output_.published.push_back(operation.plan.messages);
  if (!operation.caller.is_answered) {
    if (proposal.has_reply) {
      operations_.succeed(operation);
    } else {
      operations_.answer_unknown(operation);  // applied, but the command's result is lost
    }
  }
  if (lagging == 0) return operations_.finish(operation);
  repairer_.start(operation, lagging);
}

void Executor::end_query(Operation& query) {
  if (query.attempt.verdict == End::kUnknown)
    query.attempt.verdict = former_writes_.verdict_of(query);
  router_.on_verdict(query);
}

void Executor::restart(Operation& operation) {
  abandon_withdrawal(operation);
  const bool is_wanted = !operation.caller.is_answered || operation.is_sweep();
  if (operation.attempt.damage.torn != 0 && is_wanted) return read_torn_key(operation);
  operation.key->is_known = false;
  if (operation.caller.is_answered) return operations_.finish(operation);
  operation.proposal.has_reply = false;
  router_.run_here(operation);
}

void Executor::give_up(Operation& operation) {
  abandon_withdrawal(operation);
  operations_.set_executing(operation, false);
  if (operation.caller.is_answered) return operations_.finish(operation);
  if (operation.proposal.purpose != Purpose::kClient || is_certainly_unapplied(operation)) {
    operation.proposal.has_reply = false;
    return router_.route_later(operation);
  }
  router_.on_in_doubt(operation);
}

void Executor::withdraw(Operation& operation, ReplicaMask full) {
  operation.key->is_known = false;
  // A replica may have the command's result, so the command must not run again.
  if (operation.proposal.purpose == Purpose::kClient) {
    operation.attempt.is_withdrawing_command = true;
  }
  // Full replicas with different states would refuse each other's states without end.
  if (std::exchange(operation.attempt.has_withdrawn, true)) return reroute(operation);
  ++counters_.withdrawals;
  owner_reader_.withdraw(operation, full);
}

void Executor::go_on_from_result(Operation& operation) {
  const redis::BaseState& state = operation.result;
  if (state.present() && context_.has_expired(state.expires_at_ms)) {
    return proposer_.propose_deleted(operation, Purpose::kExpire);
  }
  const std::string_view value = state.present() ? operation.read_reply : std::string_view();
  if (!operation.command.is_read()) return make_plan(operation, value);
  reply_to_read(operation, {state.version, state.type, state.expires_at_ms}, value);
}

uint32_t Executor::adapt_group_size(const Operation& operation) {
  const base::Duration wanted =
      std::max(context_.time_for_proposal() / 2, limits::kHarmlessGroupTime);
  base::Duration took = context_.now() - operation.proposal.began_at;
  const bool is_group = operation.command.is_commit_group();
  if (!is_group && took < wanted / limits::kFirstGroupMembers) [[likely]]
    return 1;
  uint32_t run = operation.command.member_count();
  if (operation.plan.body != acceptor::Body::kCommitGroup && is_group) return run;
  uint16_t& members = operation.key->group_members;
  run = std::min<uint32_t>(run, members);
  took -= 2 * servers_.round_trip_of(operation.set, operation.voted(Vote::Kind::kAccepted));
  const int64_t fitting = wanted * run / std::max(took, base::Duration(1));
  const int64_t most = std::min(run == members ? 4 * run : members, redis::kMaxGroupMembers);
  members = static_cast<uint16_t>(std::clamp<int64_t>(fitting, 1, most));
  return run;
}

void Executor::on_withdrawn(Operation& operation) {
  if (!operation.caller.is_answered) operations_.fail(operation, operation.refusal);
  operations_.finish(operation);
}

void Executor::abandon_withdrawal(Operation& operation) {
  if (!operation.attempt.is_withdrawing_command || operation.caller.is_answered) return;
  // A lock that appears later changes no value, and whoever meets it ends it.
  if (operation.command.step().kind == redis::Step::Kind::kLock) {
    return operations_.fail(operation, operation.refusal);
  }
  operations_.answer_unknown(operation);
}

void Executor::reroute(Operation& operation) {
  abandon_withdrawal(operation);
  operations_.set_executing(operation, false);
  if (operation.caller.is_answered) return operations_.finish(operation);
  router_.route_later(operation);
}

bool Executor::is_base_cached(const Operation& operation) {
  const Key& key = *operation.key;
  return key.is_known &&
         (key.known_term == operation.attempt.term || mutated(Mutation::kKeepCache));
}

bool Executor::is_known_to_have_expired(const Operation& operation) const {
  const redis::BaseState& base = operation.key->base;
  return mutated(Mutation::kExpireUnread) ||
         (is_base_cached(operation) && base.present() && base.holder() == nullptr &&
          context_.has_expired(base.expires_at_ms));
}

bool Executor::may_be_locked(const Key& key) const {
  return slots_.locked_keys().contains(key.slot, key.name) &&
         !mutated(Mutation::kBlindWriteIgnoresLocks);
}

void Executor::read_torn_key(Operation& operation) {
  operation.key->is_known = false;
  operation.proposal.has_reply = operation.attempt.is_plan_made = false;
  operation.attempt.damage.is_suspected = true;
  owner_reader_.start(operation);
}

}  // namespace quorate::quorum
