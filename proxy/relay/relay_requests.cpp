// Requests on their way: the connection that each may take, what waits on a server, and what is
// asked again or on a session's behalf.
#include <utility>

#include "backends/redis/handshake.h"
#include "proxy/relay/relay.h"

namespace quorate::relay {

// --- where a request may go ---

Relay::Pick Relay::pick_link_with_care(Session& session, link::Backend& backend, Use use,
                                       link::Link*& link) {
  const bool large = use == Use::kLarge || use == Use::kUrgent;
  const auto wait = [&session](Wait what) {
    session.wait = what;
    return Pick::kWait;
  };
  const auto refuse = [&backend] {
    ++backend.counters.unavailable;
    return Pick::kUnavailable;
  };
  const bool may_pass = use == Use::kUrgent && backend.merely_ejected();
  if (!backend.available() && !may_pass) [[unlikely]]
    return refuse();

  if (session.unsettled) [[unlikely]] {
    if (session.slots.in_flight() != 0) return wait(Wait::kAnswered);
    session.unsettled = false;
  }
  if (session.tracking != nullptr) [[unlikely]] {
    switch (invalidations_->pick(session, backend, link)) {
      case Invalidations::Verdict::kReady: return Pick::kLink;
      case Invalidations::Verdict::kWait: return Pick::kWait;
      case Invalidations::Verdict::kUnavailable:
      case Invalidations::Verdict::kRefused: return Pick::kUnavailable;
    }
  }
  link::Link* chosen = nullptr;
  if (session.pin != nullptr && session.pin->backend() == backend.number()) [[unlikely]] {
    chosen = session.pin;  // what it does there, it does in order, large or small
  } else if (session.side != nullptr || session.deferred != 0) [[unlikely]] {
    // While some of its requests are on a side link, those to the same backend follow them there.
    if (session.side == nullptr || session.deferred != 0) return wait(Wait::kAnswered);
    if (session.side->backend() == backend.number() && session.side->flavor() == session.flavor) {
      // A long pipeline gives the link back when others wait for one.
      const bool is_needed = !backend.side_waiters().empty() || !backend.deferred().empty();
      if (is_needed && session.slots.in_flight() != 0) return wait(Wait::kAnswered);
      chosen = session.side;
    } else if (large) {
      return wait(Wait::kAnswered);
    }
  } else if (large || (session.bulky > 0 && use == Use::kAny)) [[unlikely]] {
    if (session.slots.in_flight() == 0) {
      chosen = backend.take(link::LinkKind::kSide, session.flavor, now_);
      if (chosen != nullptr) {
        chosen->owner = session.id;
        session.set_side(chosen);
      } else if (large) {
        const bool just_failed = backend.has_free(link::LinkKind::kSide, session.flavor);
        if (just_failed || backend.side_waiters().size() >= limits::kSideWaiters) {
          return Pick::kUnavailable;
        }
        if (session.side_deadline == now_) {
          report_limit(session, link::ClientLimit::kSideConnections,
                       "a command was refused: none was free in time");
          return Pick::kUnavailable;
        }
        session.side_deadline = now_ + backend.limits().side_wait();
        check_stalls_soon();
        backend.side_waiters().push_back(session.id);
        return wait(Wait::kSideLink);
      }
    } else if (large) {
      return wait(Wait::kAnswered);
    }
  }
  if (chosen == nullptr) {
    if (backend.has_retiring() && session.slots.in_flight() != 0) [[unlikely]] {
      return wait(Wait::kAnswered);
    }
    chosen = &backend.main_link(session.flavor, session.id.place);
  }
  if (chosen->state() == link::LinkState::kClosed) [[unlikely]] {
    if (now_ < chosen->not_before()) return refuse();
    open_link(*chosen);
  }
  if (waits_for(session, *chosen)) [[unlikely]]
    return Pick::kWait;
  link = chosen;
  return Pick::kLink;
}

Relay::PinResult Relay::pin(Session& session, link::Backend& backend, uint32_t own) {
  if (session.pin != nullptr) {
    if (session.pin->backend() == backend.number()) return PinResult::kPinned;
    session.wait = Wait::kAnswered;  // it is given back when what is in flight there is answered
    return PinResult::kWait;
  }
  link::Link* link = nullptr;
  if (session.tracking != nullptr &&
      backend.available()) {  // what it says there it says on one connection
    const auto verdict = invalidations_->pick(session, backend, link);
    if (verdict == Invalidations::Verdict::kWait) return PinResult::kWait;
    if (verdict != Invalidations::Verdict::kReady) return PinResult::kUnavailable;
    session.set_pin(link);
    return PinResult::kPinned;
  }
  if (session.slots.in_flight() > own) {  // nothing of its own may be overtaken
    session.wait = Wait::kAnswered;
    return PinResult::kWait;
  }
  const auto result = lend(session, backend, session.flavor, link);
  if (result == PinResult::kWait) wait_to_open(session, backend);
  if (result == PinResult::kPinned) session.set_pin(link);
  return result;
}

Relay::PinResult Relay::lend(const Session& session, link::Backend& backend, link::Flavor flavor,
                             link::Link*& link) {
  if (!backend.available()) {
    ++backend.counters.unavailable;
    return PinResult::kUnavailable;
  }
  link::Link* free = backend.take(link::LinkKind::kPinned, flavor, now_);
  if (free == nullptr) {
    const bool just_failed = backend.has_free(link::LinkKind::kPinned, flavor);
    return just_failed ? PinResult::kUnavailable : PinResult::kAllLent;
  }
  if (free->state() == link::LinkState::kClosed) {
    if (backend.pinned_opening() >= limits::kPinnedOpening) {
      backend.give_back(*free);
      return PinResult::kWait;
    }
    open_link(*free);
  }
  free->owner = session.id;
  link = free;
  return PinResult::kPinned;
}

void Relay::wait_to_open(Session& session, link::Backend& backend) {
  backend.pin_waiters().push_back(session.id);
  if (!session.has_steps()) session.wait = Wait::kBackend;
}

std::string Relay::all_lent(const link::Backend& backend) {
  return "all " + std::to_string(backend.limits().pinned_connections) +
         " pinned_connections to backend " + backend.label() + " are in use";
}

std::string Relay::all_lent_error(const link::Backend& backend) {
  return "ERR " + all_lent(backend) +
         " by blocked clients, transactions, CLIENT TRACKING and MONITOR";
}

void Relay::unpin(Session& session) {
  session.holds_pin = false;
  if (session.pin != nullptr) release_if_idle(session, *session.pin);
}

bool Relay::keep_side_ready(const Session& session, link::Backend& backend) {
  if (!backend.available()) return false;
  link::Link* link = backend.take(link::LinkKind::kSide, session.flavor, now_);
  if (link == nullptr) return false;
  if (link->state() == link::LinkState::kClosed) open_link(*link);
  backend.give_back(*link);
  return link->state() == link::LinkState::kReady;
}

link::Link* Relay::question_link(link::Backend& backend) {
  if (!backend.available()) return nullptr;
  link::Link& link = backend.main_link(link::Flavor::kResp2, 0);
  if (link.state() == link::LinkState::kClosed) {
    if (now_ < link.not_before()) return nullptr;
    open_link(link);
  }
  return link.pendings().size() < limits::kPendingPerLink ? &link : nullptr;
}

void Relay::append_fragment(link::Link& link, std::string_view bytes) {
  append_request(link, bytes.data(), bytes.size());
}

void Relay::forward_quietly(Session& session, link::Link& link, std::string_view bytes,
                            uint16_t database) {
  append_request(link, bytes.data(), bytes.size());
  push_pending(link, {.owner = session.id,
                      .detail = database,
                      .arrival = now_,
                      .kind = link::PendingKind::kDiscard});
}

// --- what waits on the server ---

void Relay::forget_waiting(link::Link& link) {
  for (uint32_t i = 0; i < link.pendings().size(); ++i) {
    link.pendings()[i].kind = link::PendingKind::kDiscard;
  }
}

void Relay::count_blocked(Session& session, bool is_blocked) {
  if (session.counts_as_blocked == is_blocked) return;
  session.counts_as_blocked = is_blocked;
  auto& blocked = pool(session.pool).counters.blocked;
  is_blocked ? ++blocked : --blocked;
  ++blocked_changes_;
}

bool Relay::end_unsent(Session& session, std::string_view reply) {
  link::Link& link = *session.pin;
  const link::Pending waiting = link.pendings().back();
  if (waiting.end <= link.requests().sent()) return false;
  for (uint32_t i = 0; i < link.pendings().size(); ++i) {  // EXEC, too, and what it would execute
    link::Pending& pending = link.pendings()[i];
    if (pending.slot == waiting.slot) pending.kind = link::PendingKind::kDiscard;
  }
  lose_pin(session);
  if (session.dead) return true;  // what it had asked there before is lost, too, and it hung up
  if (waiting.kind == link::PendingKind::kRound) {
    go_on_later(session);
  } else {
    if (waiting.shape == kSilent) reply = {};
    fill_slot(session, waiting.slot, reply.data(), reply.size(), true);
  }
  return true;
}

void Relay::forward_blocking(Session& session, std::string_view bytes, RequestTraits traits,
                             base::Instant until) {
  link::Link& link = *session.pin;
  forward(session, link, bytes.data(), bytes.size(), traits);
  link.pendings().back().is_blocking = true;
  link.pendings().back().arrival = until;
  session.wait = Wait::kBlocked;
  // Who counts as blocked is served before those that ask later, hence must have reached the
  // server.
  if (link.state() == link::LinkState::kReady) count_blocked(session, true);
}

void Relay::begin_rounds(Session& session, bool is_write) {
  session.blocked->slot = session.slots.open();
  if (is_write) {
    session.last_write_slot = session.blocked->slot;
    session.has_written = true;
  }
  session.blocked->is_silent = session.replies_off || std::exchange(session.skip_next_reply, false);
  ++pool(session.pool).counters.commands;
  session.wait = Wait::kBlocked;
}

void Relay::forward_round(Session& session, std::string_view bytes, RequestTraits traits) {
  link::Link& link = *session.pin;
  append_request(link, bytes.data(), bytes.size());
  backend_of(link).counters.request_bytes += bytes.size();
  ++backend_of(link).counters.requests;
  push_pending(link, {.owner = session.id,
                      .slot = session.blocked->slot,
                      .detail = traits.detail,
                      .arrival = now_,
                      .kind = link::PendingKind::kRound,
                      .opcode = traits.opcode,
                      .is_write = traits.is_write});
}

void Relay::forward_blocking_round(Session& session, std::string_view bytes, RequestTraits traits,
                                   base::Instant until) {
  forward_round(session, bytes, traits);
  session.pin->pendings().back().is_blocking = true;
  session.pin->pendings().back().arrival = until;
}

void Relay::end_rounds(Session& session, std::string_view reply) {
  const auto blocked = std::move(session.blocked);
  if (blocked->is_silent) reply = {};
  fill_slot(session, blocked->slot, reply.data(), reply.size(), true);
}

void Relay::begin_dump(Session& session) {
  session.dump->slot = session.slots.open();
  session.wait = Wait::kAnswered;
  ++pool(session.pool).counters.commands;
}

void Relay::forward_dump(Session& session) {
  link::Link& link = *session.pin;
  const session::Dump& dump = *session.dump;
  append_request(link, dump.request.data(), dump.request.size());
  backend_of(link).counters.request_bytes += dump.request.size();
  ++backend_of(link).counters.requests;
  push_pending(link, {.owner = session.id,
                      .slot = dump.slot,
                      .arrival = base::kNever,
                      .kind = link::PendingKind::kDump,
                      .is_blocking = true});
}

void Relay::end_dump(Session& session, std::string_view error) {
  const auto dump = std::move(session.dump);
  ++pool(session.pool).counters.own_errors;
  fill_slot(session, dump->slot, error.data(), error.size(), true);
}

void Relay::go_on_later(Session& session) {
  if (session.runnable) return;
  session.runnable = true;
  runnable_.push_back(session.id);
  unsettled_ = true;
}

void Relay::ask_about(Session& session, link::Link& link, std::string_view bytes, uint32_t question,
                      uint32_t detail, uint16_t opcode) {
  append_request(link, bytes.data(), bytes.size());
  push_pending(link, {.owner = session.id,
                      .slot = question,
                      .detail = detail,
                      .arrival = now_,
                      .kind = link::PendingKind::kInternal,
                      .opcode = opcode});
}

// --- asked again ---

void Relay::copy_request(link::Link& link, const link::Pending& pending, std::string& bytes) {
  base::ByteChain copy;
  link.requests().copy_range(chunks_, link.front_begin(), pending.end, copy);
  bytes.resize(copy.size());
  copy.copy_out(0, copy.size(), bytes.data());
  copy.clear(chunks_);
}

void Relay::forward_again(link::Link& link, link::Pending pending, std::string_view bytes) {
  const ReplyGuard::Fenced fenced(guard_, link, pending.needs_fences);
  append_request(link, bytes.data(), bytes.size());
  pending.is_retry = true;
  push_pending(link, pending);
}

void Relay::forward_fragment(Session& session, link::Link& link, Join& join, uint32_t fragment,
                             bool is_write, wire::ReplyTypes wrong_types) {
  if (is_write) {  // a part that is lost may have been executed
    session.last_write_slot = join.slot;
    session.has_written = true;
  }
  push_pending(link, {.owner = join.id,
                      .slot = fragment,
                      .detail = session.database,
                      .arrival = now_,
                      .kind = link::PendingKind::kFragment,
                      .is_write = is_write,
                      .wrong_types = wrong_types});
  ++backends_[link.backend()]->counters.requests;
  join.fragments()[fragment].backend = link.backend();
  attend(link);
}

void Relay::ask(Session& session, link::Link& link, std::string_view bytes, uint32_t question) {
  append_request(link, bytes.data(), bytes.size());
  push_pending(link, {.owner = session.id,
                      .slot = question,
                      .detail = link.database(),
                      .arrival = now_,
                      .kind = link::PendingKind::kInternal});
  session.wait = Wait::kQuestion;
}

Join& Relay::open_join(Session& session, JoinKind kind, uint32_t fragments, bool is_silent) {
  session.pacing.begin_carefully();
  Join& join = joins_.emplace();
  join.session = session.id;
  join.slot = session.slots.open();
  join.kind = kind;
  join.open_fragments = fragments;
  if (!free_join_memory_.empty()) {
    join.memory = std::move(free_join_memory_.back());
    free_join_memory_.pop_back();
  }
  join.memory.fragments.resize(fragments);
  join.is_silent = is_silent || session.replies_off || session.skip_next_reply;
  session.skip_next_reply = false;
  ++pool(session.pool).counters.commands;
  return join;
}

void Relay::ask_database(Session& session, link::Link& link, uint16_t database) {
  scratch_.clear();
  redis::append_select(scratch_, database);
  append_request(link, scratch_.data(), scratch_.size());
  link.set_database(link::kOpenDatabase);
  push_pending(link, {.owner = session.id,
                      .slot = kDatabaseQuestion,
                      .detail = database,
                      .arrival = now_,
                      .kind = link::PendingKind::kInternal});
  session.wait = Wait::kQuestion;
}

}  // namespace quorate::relay
