#include "proxy/relay/clients/disconnects.h"

#include <cstdint>

namespace quorate::relay {

using link::Link;
using link::Pending;
using link::PendingKind;

void Disconnects::on_end_of_input(Session& session) {
  session.has_left = true;
  if (session.wait == Wait::kPaused) {
    clients_.count_blocked(session, false);
    session.wait = Wait::kNone;
    pauses_.hold(session);
  }
  end_input(session);
  if (session.wait == Wait::kBlocked && !session.dead) dialects_.of(session).stop_waiting(session);
}

void Disconnects::on_closed(Session& session) {
  PoolRuntime& runtime = pools_[session.listener_pool];
  --runtime.counters.clients;
  session.io = nullptr;
  session.has_left = true;
  if (turn_.borrowed().session == &session) turn_.take_borrowed();
  if (detached_.size() >= limits::kDetachedSessions) {  // most of these sessions are already freed
    std::erase_if(detached_, [this](const Detached& one) { return !clients_.find(one.session); });
  }
  if (has_work_left(session) && detached_.size() < limits::kDetachedSessions) {
    session.wants_close = true;
    const base::Duration timeout = runtime.plan->limits.request_timeout;
    const base::Instant until =
        turn_.now() + (timeout > base::Duration::zero() ? timeout : kLongestDetached);
    detached_.push_back({.session = session.id, .until = until});
    turn_.wake_at(until);
    end_input(session);
  } else {
    forget(session);
  }
}

bool Disconnects::free_if_done(Session& session) {
  if (has_work_left(session)) return false;
  forget(session);
  return true;
}

void Disconnects::end_input(Session& session) {
  session.input_ended = true;
  const bool may_have_rest = session.wait != Wait::kNone || session.backlog != nullptr;
  if (session.large != nullptr && !session.large->complete && !may_have_rest) {
    uploads_.abandon(session);
  }
  turn_.attend(session);
}

void Disconnects::on_time() {
  std::erase_if(detached_, [this](const Detached& detached) {
    Session* session = clients_.find(detached.session);
    if (session != nullptr && detached.until > turn_.now()) {
      turn_.wake_at(detached.until);
      return false;
    }
    if (session != nullptr) forget(*session);
    return true;
  });
}

bool Disconnects::has_work_left(const Session& session) {
  if (session.dead || session.dump != nullptr) return false;
  if (!session.is_blocked()) {
    if (session.wait != Wait::kNone) return true;
    // A command in flight may be redirected, and the retry needs the session.
    const PoolPlan& plan = *pools_[session.listener_pool].plan;
    const bool is_redis_shard =
        plan.protocol == cluster::Protocol::kRedis && plan.has_shard_replicas();
    const bool may_be_retried = plan.follows_servers || is_redis_shard || session.routes_keys ||
                                plan.migration.state.has_value();
    // A delete whose reply nobody sees would be replayed, and could remove a later value.
    const bool may_delete = plan.replays_deletes() && session.hooks != nullptr;
    if ((may_be_retried || may_delete) && session.slots.in_flight() != 0) return true;
  }
  bool has_any = false;
  session.for_each_lent([&](Link& lent) {
    for (uint32_t i = 0; i < lent.pendings().size(); ++i) {
      const Pending& pending = lent.pendings()[i];
      if (!joins_.is_command(pending) || pending.is_blocking) continue;
      has_any = has_any || pending.is_write || pending.end > lent.requests().sent();
    }
  });
  return has_any;
}

void Disconnects::forget(Session& session) {
  uploads_.abandon(session);
  session.dead = true;
  if (session.side != nullptr) closer_.give_up(*session.side);
  if (session.pin != nullptr) {
    // The end of a blocked command or a dump must not count as a failure of the backend.
    if (session.wait == Wait::kBlocked || session.dump != nullptr) discard_replies(session);
    closer_.give_up(*session.pin);
  }
  receivers_.notify(&Receiver::on_session_end, session);
  clients_.erase(session);
}

void Disconnects::discard_replies(Session& session) {
  auto& pendings = session.pin->pendings();
  for (uint32_t i = 0; i < pendings.size(); ++i) {
    // A tracking link also carries earlier commands, whose receivers must hear of their end.
    if (session.tracking != nullptr && !pendings[i].is_blocking) continue;
    pendings[i].kind = PendingKind::kDiscard;
  }
}

}  // namespace quorate::relay
