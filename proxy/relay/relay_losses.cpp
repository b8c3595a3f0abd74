// What becomes of requests that get no reply: their connection is lost, or their backend does not
// answer in time.
#include <algorithm>
#include <utility>

#include "proxy/redis/redis_dialect.h"
#include "proxy/redis/replication.h"
#include "proxy/relay/relay.h"

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::LinkState;
using link::Pending;
using link::PendingKind;

// --- the end of a link ---

void Relay::on_link_closed(Link& link, LinkLoss loss, base::Instant now) {
  now_ = now;
  drop_link(link, loss);
  settle();
}

void Relay::drop_link(Link& link, LinkLoss loss) {
  if (link.state() == LinkState::kClosed) return;
  Backend& backend = backend_of(link);
  const LinkState state = link.state();
  const bool served = state == LinkState::kReady || state == LinkState::kRetiring;
  const bool wanted = loss == LinkLoss::kUnwanted;
  const bool was_down = backend.down();
  if (served) --backend.counters.connected;
  if (!served && link.kind() == link::LinkKind::kPinned) backend.on_pinned_opened();
  // Nobody waited for it: a server that is busy for so long is not failing for that.
  const bool was_ahead_of_need =
      !served && loss == LinkLoss::kTimedOut && link.is_lent() && link.owner == base::SlabId{};
  if (was_ahead_of_need) {
    link.set_not_before(now_ + backend.limits().reconnect_backoff_max);
  } else if (!wanted) {
    ++(served ? backend.counters.connections_lost : backend.counters.connect_failures);
    // Healthy servers close connections, too (idle time-outs, CLIENT KILL). A pause is needed only
    // if the next connection may end as quickly.
    const base::Duration age = now_ - link.since();
    const bool was_useful = loss == LinkLoss::kClosed &&
                            (link.has_answered() || age >= backend.limits().reconnect_backoff);
    if (!served || (age < kYoungLink && !was_useful)) backend.on_failure(link, now_, random_);
    const auto kind = backend.down() && !was_down ? LinkEvent::Kind::kDown
                      : served                    ? LinkEvent::Kind::kLost
                                                  : LinkEvent::Kind::kFailed;
    note_event(link.backend(), kind, loss);
  }

  if (through_.link == &link) through_ = {};
  const bool may_retry = served && state != LinkState::kRetiring && !link.is_lent() &&
                         backend.available() && now_ >= link.not_before();
  std::vector<Pending> again;
  base::ByteChain bytes;
  end_requests(link, may_retry, again, bytes);

  // Also one that is dead: what it has lost may be lent to another before it is gone.
  Session* owner = link.is_lent() ? sessions_.find(link.owner) : nullptr;
  link.close(chunks_);
  if (link.io != nullptr) {
    link.wants_close = true;
    attend(link);
  }
  if (link.is_lent()) {
    if (owner != nullptr) lose_lent(*owner, link);
    if (link.owner != base::SlabId{}) backend.give_back(link);  // else it lay idle
  } else if (link.is_feed()) {
    const bool misses = !wanted && served;
    subscriptions_->on_feed_lost(backend, misses);
  } else if (state == LinkState::kRetiring) {
    // Backend::forget_closed() has the last word once the io layer is done with it.
  } else if (!again.empty()) {
    requeue(link, again, bytes);
  } else if (backend.available() && backend.limits().preconnect && now_ >= link.not_before()) {
    open_link(link);
  }

  if (!backend.available()) refuse_waiters(backend);
  if (backend.down()) note_deadline(backend.retry_at());
  serve_side_waiters(backend);
  wake_queue_waiters(backend);
  if (!backend.pin_waiters().empty()) wake_pin_waiters(backend);
}

void Relay::lose_lent(Session& session, Link& lent) {
  if (session.large != nullptr && session.large->link == &lent) {
    session.large->link = nullptr;
    session.large->sink = session::LargeInput::Sink::kNowhere;
  }
  if (&lent == session.pin) {
    session.set_pin(nullptr);
    if (std::exchange(session.holds_pin, false)) dialect_of(session).on_pin_lost(session);
  } else if (&lent == session.side) {
    session.set_side(nullptr);
  }
  invalidations_->on_link_lost(session, lent);
  monitors_->on_link_lost(session, lent);
  if (session.wait != Wait::kNone && !session.dead) resume_if_possible(session);
}

void Relay::refuse_waiters(Backend& backend) {
  auto deferred = std::move(backend.deferred());
  backend.deferred().clear();
  for (link::DeferredAsk& ask : deferred) {
    ask.bytes.clear(chunks_);
    if (Session* session = find_live(ask.pending.owner)) --session->deferred;
    end_request(backend, ask.pending, RequestEnd::kNotExecuted);
  }
  auto waiters = std::move(backend.side_waiters());
  backend.side_waiters().clear();
  for (const base::SlabId id : waiters) {
    Session* session = sessions_.find(id);
    if (session != nullptr && session->wait == Wait::kSideLink) make_runnable(*session);
  }
}

void Relay::expire_deferred(Backend& backend) {
  const base::Duration timeout = backend.limits().side_wait();
  auto& deferred = backend.deferred();
  while (!deferred.empty()) {
    const Pending pending = deferred.front().pending;
    if (pending.arrival + timeout > now_) return note_deadline(pending.arrival + timeout);
    deferred.front().bytes.clear(chunks_);
    deferred.pop_front();
    if (Session* session = find_live(pending.owner)) {
      --session->deferred;
      report_limit(*session, link::ClientLimit::kSideConnections,
                   "a read failed: none was free in time");
    }
    end_request(backend, pending, RequestEnd::kTimedOut);
  }
}

Session* Relay::session_of(const Pending& pending) {
  if (pending.kind == PendingKind::kReply) return find_live(pending.owner);
  if (pending.kind != PendingKind::kFragment) return nullptr;
  Join* join = joins_.find(pending.owner);
  return join != nullptr ? find_live(join->session) : nullptr;
}

bool Relay::is_of_dead(const Pending& pending) {
  const Join* join = pending.kind == PendingKind::kFragment ? joins_.find(pending.owner) : nullptr;
  const bool is_clients = pending.kind == PendingKind::kReply || join != nullptr;
  if (!is_clients) return false;
  const Session* session = sessions_.find(join != nullptr ? join->session : pending.owner);
  return session != nullptr && session->dead;
}

// The front's reply will not come to its end. Its beginning is taken back if it is still held for
// its turn; once it is on its way to the client nothing can be put in its place.
void Relay::spoil_front(Link& link) {
  if (!link.partly_delivered() || link.pendings().empty()) return;
  const Pending& front = link.pendings().front();
  Session* session = front.kind == PendingKind::kReply ? find_live(front.owner) : nullptr;
  if (session == nullptr) return;
  if (!session->slots.take_back(chunks_, front.slot)) break_off(*session);
}

void Relay::end_requests(Link& link, bool may_retry, std::vector<Pending>& again,
                         base::ByteChain& bytes) {
  auto& pendings = link.pendings();
  const auto& requests = link.requests();
  Backend& backend = *backends_[link.backend()];
  backend.counters.in_flight -= pendings.size();

  // A read may be asked again only if no later write of its session is in doubt: it would see it.
  ++loss_number_;
  for (uint32_t i = pendings.size(); i-- > 0;) {
    Pending& pending = pendings[i];
    Session* session = session_of(pending);
    if (session == nullptr) continue;
    const bool sent = pending.end <= requests.sent();
    if (sent && pending.is_write) session->loss_number = loss_number_;
    if (sent && session->loss_number == loss_number_) pending.is_retry = true;
  }

  spoil_front(link);

  const bool is_of_replica = link.follows() && is_replica(backend);
  uint64_t begin = link.front_begin();
  for (uint32_t i = 0; i < pendings.size(); ++i) {
    const Pending& pending = pendings[i];
    begin = link.fences.skip(begin);
    const uint64_t first = std::exchange(begin, std::min(pending.end, requests.end()));
    if (pending.kind == PendingKind::kDiscard) continue;
    const bool sent = pending.end <= requests.sent();
    const bool kept = first >= requests.kept() && !pending.is_upload;
    const bool is_wanted = !pending.is_write && !pending.is_retry && session_of(pending) != nullptr;
    const bool is_own =
        pending.kind == PendingKind::kInternal || pending.kind == PendingKind::kVersioned;
    // Who hung up for what was lost before it may have connected again, and said it again.
    const bool is_abandoned = !sent && is_of_dead(pending);
    const bool repeatable =
        kept && !is_own && !pending.is_timed_out && !is_abandoned && (!sent || is_wanted);
    if (may_retry && repeatable && is_of_replica) {
      hold_for_primary(link, pending, first);
    } else if (may_retry && repeatable) {
      requests.copy_range(chunks_, first, begin, bytes);
      again.push_back(pending);
      again.back().end = begin - first;  // for now: its length
      if (sent) {
        again.back().is_retry = true;
        ++backend.counters.retried;
      }
    } else {
      end_request(backend, pending,
                  !sent              ? RequestEnd::kNotExecuted
                  : pending.is_write ? RequestEnd::kUnknown
                                     : RequestEnd::kNotExecuted);
    }
  }
}

/// A replica that is lost was only one of those that could answer.
void Relay::hold_for_primary(Link& link, const Pending& pending, uint64_t begin) {
  Session* session = session_of(pending);
  if (session == nullptr) return;
  Backend& backend = backend_of(link);
  HeldRequest held{
      .pending = pending, .bytes = {}, .backend = backend.number(), .retry_at = now_, .answer = {}};
  link.requests().copy_range(chunks_, begin, pending.end, held.bytes);
  scratch_.clear();
  dialect_of(*session).append_end(scratch_, backend, pending, RequestEnd::kNotExecuted);
  held.answer = scratch_;
  hold_request(*session, std::move(held));
}

void Relay::end_request(Backend& backend, const Pending& pending, RequestEnd end) {
  switch (end) {
    case RequestEnd::kNotExecuted: ++backend.counters.unavailable; break;
    case RequestEnd::kTimedOut: ++backend.counters.timed_out; break;
    case RequestEnd::kUnknown: ++backend.counters.unknown; break;
  }
  switch (pending.kind) {
    case PendingKind::kReply: {
      Session* session = find_live(pending.owner);
      if (session == nullptr) return;
      ++pool(session->pool).counters.own_errors;
      scratch_.clear();
      if (pending.shape != kSilent) {
        if (hang_up(*session)) return;
        dialect_of(*session).append_end(scratch_, backend, pending, end);
      }
      fill_slot(*session, pending.slot, scratch_.data(), scratch_.size(), true);
      return;
    }
    case PendingKind::kFragment: {
      Join* join = joins_.find(pending.owner);
      if (join == nullptr) return;
      Fragment& fragment = join->fragments()[pending.slot];
      fragment.reply.clear();
      fragment.end = end == RequestEnd::kNotExecuted ? FragmentEnd::kNotExecuted
                     : end == RequestEnd::kTimedOut  ? FragmentEnd::kTimedOut
                                                     : FragmentEnd::kUnknown;
      if (--join->open_fragments == 0) finish_join(*join);
      return;
    }
    case PendingKind::kInternal: {
      Session* session = find_live(pending.owner);
      if (session == nullptr) return;
      if (pending.slot == kTrackingQuestion) {
        invalidations_->on_answer(*session, backend, pending, {});
      } else if (pending.slot != kMonitorQuestion) {
        dialect_of(*session).on_no_answer(*session, backend, pending);
      }
      if (session->wait == Wait::kQuestion) make_runnable(*session);
      return;
    }
    case PendingKind::kRound: {
      Session* session = find_live(pending.owner);
      if (session == nullptr || session->blocked == nullptr) return;
      ++pool(session->pool).counters.own_errors;
      if (hang_up(*session)) return;
      scratch_.clear();
      redis_->append_end(scratch_, backend, pending, end);
      end_rounds(*session, scratch_);
      return;
    }
    case PendingKind::kVersioned:
      return replication_->on_lost(pending.owner, end == RequestEnd::kNotExecuted);
    case PendingKind::kDump: {
      Session* session = find_live(pending.owner);
      if (session == nullptr || session->dump == nullptr) return;
      scratch_.clear();
      dialect_of(*session).append_end(scratch_, backend, pending, end);
      return end_dump(*session, scratch_);
    }
    case PendingKind::kDiscard: return;
  }
}

// --- time-outs ---

void Relay::expire_link(Backend& backend, Link& link) {
  const auto& limits = backend.limits();
  auto& pendings = link.pendings();
  if (link.state() == LinkState::kConnecting || link.state() == LinkState::kHandshake) {
    // A busy server's host accepts the connection, and the greeting waits as a command does.
    base::Instant deadline = link.state() == LinkState::kConnecting
                                 ? link.since() + limits.connect_timeout
                                 : std::max(link.since(), link.heard()) + limits.busy_timeout;
    if (!pendings.empty() && pendings.front().arrival != base::kNever) {
      deadline = std::min(deadline, deadline_of(pendings.front(), link));
    }
    if (deadline <= now_) return drop_link(link, LinkLoss::kTimedOut);
    return note_deadline(deadline);
  }
  if (waits_for_client(link)) {
    if (limits.request_timeout == base::Duration::zero()) return;  // reclaim_lent() has a limit
    const base::Instant deadline = deadline_of(pendings.front(), link);
    if (deadline <= now_)
      return drop_link(link, LinkLoss::kUnwanted);  // no failure of the server's
    return note_deadline(deadline);
  }

  bool expired = false;
  bool live = false;
  bool all_sent = true;
  for (uint32_t i = 0; i < pendings.size(); ++i) {
    Pending& pending = pendings[i];
    if (pending.is_timed_out) continue;
    if (pending.is_blocking && pending.arrival == base::kNever) break;
    const base::Instant deadline = deadline_of(pending, link);
    if (deadline > now_) {
      note_deadline(deadline);
      live = true;
      break;
    }
    expired = true;
    const bool sent = pending.end <= link.requests().sent();
    all_sent = all_sent && sent;
    expire(backend, link, pending, sent);
  }
  if (!expired) return;
  backend.on_timeout();
  note_event(link.backend(), LinkEvent::Kind::kFailed, LinkLoss::kStuck);
  // What was called "not executed" must not be sent later: then the connection has to go, and so it
  // does when nobody waits for it any more. Else it only takes no more, so that those whose time is
  // not up may still be answered.
  if (link.is_lent() || !live || !all_sent) return drop_link(link, LinkLoss::kStuck);
  if (link.takes_requests()) backend.retire(link);
}

void Relay::expire(Backend& backend, Link& link, Pending& pending, bool sent) {
  pending.is_timed_out = true;
  if (&pending == &link.pendings().front()) spoil_front(link);
  end_request(backend, pending,
              !sent              ? RequestEnd::kNotExecuted
              : pending.is_write ? RequestEnd::kUnknown
                                 : RequestEnd::kTimedOut);
  pending.kind = PendingKind::kDiscard;
}

}  // namespace quorate::relay
