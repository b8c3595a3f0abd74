// The relay's backend side: connections as they open, and replies to where they belong.
#include <algorithm>

#include "backends/memcached/handshake.h"
#include "backends/redis/handshake.h"
#include "consensus/base/release.h"
#include "proxy/memcached/text_dialect.h"
#include "proxy/redis/redis_dialect.h"
#include "proxy/redis/replication.h"
#include "proxy/relay/relay.h"

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::LinkState;
using link::Pending;
using link::PendingKind;
using link::ReplyPiece;

namespace {

bool is_redis(link::Flavor flavor) {
  return flavor == link::Flavor::kResp2 || flavor == link::Flavor::kResp3;
}

link::Greeting greeting_for(link::Flavor flavor, const link::Credentials& credentials) {
  return is_redis(flavor) ? redis::greeting(flavor, credentials)
                          : memcached::greeting(flavor, credentials);
}

link::GreetingVerdict judge_greeting(link::Flavor flavor, std::string_view reply) {
  return is_redis(flavor) ? redis::judge_greeting_reply(flavor, reply)
                          : memcached::judge_greeting_reply(flavor, reply);
}

constexpr auto kWrongForSelect = static_cast<wire::ReplyTypes>(~wire::kStatusReply);

/// Returns true if a server that runs a long script refuses the SELECT of select_database(). The
/// commands behind it would use another database when the script has ended.
bool is_refused_select(const Pending& pending, const ReplyPiece& piece) {
  return pending.owner == base::SlabId{} && pending.wrong_types == kWrongForSelect &&
         piece.view().starts_with("-BUSY ");
}

/// Returns true if `lent` carries a list of keys: memcached pools pin links for nothing else.
/// Such a link is used only once; memcached_dump.cpp says why.
bool is_for_dump(const Link& lent) {
  return lent.kind() == link::LinkKind::kPinned && !lent.speaks_resp();
}

}  // namespace

void Relay::open_link(Link& link) {
  link.open(now_, ++openings_);
  link.set_follows(pool_of(link).plan->follows_servers);
  links_to_open_.push_back(&link);
  if (link.kind() == link::LinkKind::kPinned) backend_of(link).on_pinned_opening();
  note_deadline(now_ + backends_[link.backend()]->limits().connect_timeout);
}

void Relay::requeue(Link& link, const std::vector<Pending>& again, base::ByteChain& bytes) {
  open_link(link);
  for (Pending pending : again) {
    if (is_redis(link.flavor())) select_database(link, static_cast<uint16_t>(pending.detail));
    const ReplyGuard::Fenced fenced(guard_, link, pending.needs_fences);
    base::ByteChain one;
    const size_t length = static_cast<size_t>(pending.end);
    bytes.append_range_to(chunks_, 0, length, one);
    bytes.consume(chunks_, length);
    link.requests().append(chunks_, one);
    push_pending(link, pending);
  }
}

// Versioned requests travel on it, once its server has told that it is the process that was
// admitted.
bool Relay::is_versioned(const Link& link) {
  return link.kind() == link::LinkKind::kMain && link.flavor() == link::Flavor::kResp3 &&
         pool_of(link).plan->versioned();
}

void Relay::on_link_connected(Link& link, base::Instant now) {
  now_ = now;
  const BackendPlan& server = *backend_plans_[link.backend()];
  const link::Credentials credentials{.user = server.user,
                                      .password = server.password,
                                      .database = server.database,
                                      .readonly = server.says_readonly};
  const auto greeting = is_versioned(link) ? Replication::greeting(credentials)
                                           : greeting_for(link.flavor(), credentials);
  link.on_connected(chunks_, greeting.bytes, greeting.replies);
  note_deadline(link.since() + backend_of(link).limits().busy_timeout);
  attend(link);
}

void Relay::on_link_sent(Link& link, size_t count, base::Instant now) {
  now_ = now;
  link.on_sent(chunks_, count);
  guard_.on_sent(link);
  Backend& backend = *backends_[link.backend()];
  if (!backend.queue_waiters().empty() && link.requests().unsent() <= limits::kOutputHighWater / 2)
      [[unlikely]] {
    wake_queue_waiters(backend);
    settle();
  }
}

void Relay::wake_queue_waiters(Backend& backend) {
  for (const base::SlabId session : backend.queue_waiters()) wake_waiter(session);
  backend.queue_waiters().clear();
}

// As many as may open a link now; they ask again, and find one that is free, or open it.
void Relay::wake_pin_waiters(Backend& backend) {
  const uint32_t opening = backend.pinned_opening();
  uint32_t room = limits::kPinnedOpening > opening ? limits::kPinnedOpening - opening : 1;
  while (!backend.pin_waiters().empty() && (room > 0 || !backend.available())) {
    Session* session = find_live(backend.pin_waiters().front());
    backend.pin_waiters().pop_front();
    if (session == nullptr) continue;
    if (session->has_steps()) {
      go_on_later(*session);
    } else if (session->wait == Wait::kBackend) {
      make_runnable(*session);
    } else {
      continue;
    }
    if (room > 0) --room;
  }
}

// --- replies ---

void Relay::on_link_bytes(Link& link, const char* begin, const char* end, base::Instant now) {
  now_ = now;
  backends_[link.backend()]->counters.reply_bytes +=
      static_cast<size_t>(end - begin) - link.carry.size();
  link.note_heard(now_);
  if (link.kind() == link::LinkKind::kPinned) [[unlikely]]  // EXEC has errors inside its reply
    look_for_readonly(link, {begin, static_cast<size_t>(end - begin)});
  may_borrow_ = true;
  read_link(link, begin, end);
  may_borrow_ = false;
  if (unsettled_) [[unlikely]]
    settle();
}

void Relay::read_link(Link& link, const char* begin, const char* end) {
  link.begin_bytes(begin, end);
  const uint64_t opening = link.opening();
  ReplyPiece piece;
  while (link.wants_reading) {
    const auto result =
        link.fences.in_flight.empty() ? link.next_piece(piece) : guard_.next_piece(link, piece);
    if (result == link::ReadResult::kMore) break;
    if (result == link::ReadResult::kBroken) {
      if (link.opening() != opening) return;  // the guard has closed it, and it is opened anew
      return drop_link(link, lists_raw_keys(link) ? LinkLoss::kUnwanted : LinkLoss::kProtocol);
    }
    if (link.state() == LinkState::kHandshake) [[unlikely]] {
      on_greeting_reply(link, piece);
      if (link.opening() != opening || link.state() == LinkState::kClosed) return;
      continue;
    }
    if (link.piece_is_push()) [[unlikely]] {
      if (link.is_lent()) invalidations_->on_push(link, piece);
      continue;  // nobody subscribes through a shared link
    }
    if (link.pendings().empty()) [[unlikely]] {
      if (link.is_feed()) {
        subscriptions_->on_piece(link, piece);
      } else if (!link.is_lent() || !monitors_->on_line(link, piece)) {
        return guard_.close_out_of_step(link, "a reply that nobody waits for");
      }
      continue;
    }
    if (!guard_.accepts(link, piece)) [[unlikely]]
      return guard_.close_out_of_step(link, "a reply with the wrong type, key or opaque");
    if (*piece.bytes == '-') [[unlikely]] {
      if (is_refused_select(link.pendings().front(), piece)) {
        return drop_link(link, LinkLoss::kUnwanted);
      }
      if (link.follows() && redirect(link, piece)) {
        if (link.opening() != opening || link.state() == LinkState::kClosed) return;
        continue;
      }
      if (piece.whole()) look_for_readonly(link, piece.view());
    }
    if (!held_.empty() && link.follows() && overtakes(link, piece)) [[unlikely]] {
      if (link.opening() != opening || link.state() == LinkState::kClosed) return;
      continue;
    }
    if (piece.is_plain && link.pendings().front().kind == PendingKind::kReply) [[likely]] {
      // The same as deliver(), without its three calls.
      deliver_to_session(link, link.pendings().front(), piece);
      if (link.state() != LinkState::kClosed) finish_pending_inline(link);
    } else {
      deliver(link, piece);
    }
    if (link.opening() != opening || link.state() == LinkState::kClosed) [[unlikely]]
      return;
  }
  link.end_bytes(chunks_);
  if (!link.in_large_reply()) [[likely]]
    return;
  link.note_progress(now_);
  // Its end is not in sight: nobody else is to wait for it.
  Backend& backend = backend_of(link);
  if (!link.is_lent() && link.takes_requests() && !link.pendings().empty() &&
      link.pendings().front().kind == PendingKind::kDiscard &&
      backend.retiring_count() < limits::kRetiringLinks) {
    backend.retire(link);
  }
}

// A key may look like anything, and so may the reply to a command of an unknown form: that is no
// fault of the server's.
bool Relay::lists_raw_keys(const Link& link) {
  if (!link.is_lent()) return false;
  if (link.fences.may_get_anything()) return true;
  const Session* session = find_live(link.owner);
  return session != nullptr && session->dump != nullptr && session->dump->is_raw;
}

void Relay::on_greeting_reply(Link& link, const ReplyPiece& piece) {
  Backend& backend = *backends_[link.backend()];
  if (!piece.whole()) return drop_link(link, LinkLoss::kProtocol);
  const auto verdict = is_versioned(link) ? replication_->judge_greeting(
                                                *backend_plans_[link.backend()], link, piece.view())
                                          : judge_greeting(link.flavor(), piece.view());
  if (!verdict.refusal.empty()) {
    backend.last_refusal = verdict.refusal;
    return drop_link(link, LinkLoss::kGreeting);
  }
  if (!verdict.server_version.empty()) backend.server_version = verdict.server_version;
  if (verdict.client_id != 0) link.set_client_id(verdict.client_id);
  link.greeting_answered();
  if (link.greeting_replies_left() != 0) return;
  link.become_ready();
  if (backend.removed()) [[unlikely]]
    backend.retire(link);  // it does what it was opened for
  // What was queued meanwhile counts on the database it was queued for, beginning with 0.
  const bool was_down = backend.down();
  backend.on_ready();
  if (was_down) note_event(link.backend(), LinkEvent::Kind::kUp, LinkLoss::kUnwanted);
  ++backend.counters.connects;
  ++backend.counters.connected;
  attend(link);
  if (link.kind() == link::LinkKind::kPinned) {
    backend.on_pinned_opened();
    wake_pin_waiters(backend);
    Session* owner = find_live(link.owner);
    if (owner != nullptr && owner->wait == Wait::kBlocked) {
      if (!link.pendings().empty() && link.pendings().back().is_blocking) {
        count_blocked(*owner, true);
      }
      if (owner->has_left) redis_->stop_waiting(*owner);
    }
  }
  if (!link.is_feed()) subscriptions_->revive(backend);
  invalidations_->revive();
  monitors_->revive();
}

void Relay::deliver(Link& link, const ReplyPiece& piece) {
  Pending& pending = link.pendings().front();
  switch (pending.kind) {
    case PendingKind::kReply: deliver_to_session(link, pending, piece); break;
    case PendingKind::kFragment: deliver_to_join(link, pending, piece); break;
    case PendingKind::kInternal: deliver_to_question(link, pending, piece); break;
    case PendingKind::kRound: deliver_round(link, pending, piece); break;
    case PendingKind::kVersioned: replication_->on_answer(link, pending, piece); break;
    case PendingKind::kDump: deliver_dump(link, pending, piece); break;
    case PendingKind::kDiscard: break;
  }
  if (piece.last && link.state() != LinkState::kClosed) finish_pending(link);
}

[[gnu::always_inline]] inline void Relay::deliver_to_session(Link& link, Pending& pending,
                                                             const ReplyPiece& piece) {
  Session* session = find_live(pending.owner);
  if (session == nullptr) [[unlikely]] {
    pending.kind = PendingKind::kDiscard;
    return;
  }
  ReplyGuard::note_answered(link, pending.owner);
  if (!piece.whole()) [[unlikely]]
    return deliver_large(link, pending, *session, piece);
  if (session->bulky > 0) [[unlikely]] {
    // A large read from the socket may bring a large reply whole.
    if (piece.size > limits::kReadBytes && !link.is_lent() && postpone(link, pending, *session))
      return;
    if (piece.size <= limits::kReadBytes / 2) --session->bulky;
  }
  if (pending.shape == 0) [[likely]] {
    fill_slot(*session, pending.slot, piece.bytes, piece.size, true);
  } else if (pending.shape != kRepeat ||
             !dialect_of(*session).repeat(*session, link, pending, piece.view())) {
    fill_shaped(*session, pending, piece);
  }
}

void Relay::fill_shaped(Session& session, Pending& pending, const ReplyPiece& piece) {
  if (is_hidden(session, pending, piece)) {
    fill_slot(session, pending.slot, nullptr, 0, true);
  } else {
    fill_slot(session, pending.slot, piece.bytes, piece.size, true);
  }
}

// True: the client is not to see this reply. A dialect's shape may change the first piece's bytes.
bool Relay::is_hidden(Session& session, Pending& pending, const ReplyPiece& piece) {
  if (pending.shape < kOwnShapes) return pending.shape == kSilent;
  if (!piece.first) return false;
  // The bytes are the worker's own buffer, or a carry: nobody else reads them.
  const bool seen = dialect_of(session).shape(pending, const_cast<char*>(piece.bytes), piece.size);
  if (!seen) pending.shape = kSilent;
  return !seen;
}

void Relay::finish_pending(Link& link) { finish_pending_inline(link); }

[[gnu::always_inline]] inline void Relay::finish_pending_inline(Link& link) {
  Backend& backend = backend_of(link);
  const Pending& pending = link.pendings().front();
  if (!pending.is_timed_out && !pending.is_blocking) [[likely]] {
    backend.on_answer();
    ++backend.counters.replies;
    backend.counters.latency.record(now_ - pending.arrival);
  } else if (pending.is_blocking) {
    ++backend.counters.replies;
  }
  --backend.counters.in_flight;
  if (link.is_lent()) [[unlikely]] {
    finish_on_lent(link);
  } else {
    link.pop();
  }
  if (link.state() == LinkState::kRetiring && link.pendings().empty()) [[unlikely]] {
    drop_link(link, LinkLoss::kUnwanted);
    return;
  }
  if (!backend.queue_waiters().empty() && link.pendings().size() <= limits::kPendingPerLink / 2)
      [[unlikely]] {
    wake_queue_waiters(backend);
  }
}

void Relay::finish_on_lent(Link& lent) {
  const Pending pending = lent.pendings().front();
  lent.pop();
  Session* session = find_live(lent.owner);
  if (session == nullptr) return;
  if (pending.is_upload && session->large != nullptr && session->large->link == &lent) {
    session->large->answered = true;
  }
  if (session->tracking != nullptr && pending.kind == PendingKind::kReply) {
    Invalidations::on_reply(*session, lent, pending.slot);
  }
  release_if_idle(*session, lent);
  // What was said quietly fills no slot, but something may wait until all is answered here.
  if (session->wait != Wait::kNone) resume_if_possible(*session);
}

// --- large replies ---
//
// On a side link they stream: the link is not read faster than its one client reads. On a main link
// nobody may wait for that client, so a large reply to a read is dropped there and asked again on a
// side link, which the session then prefers for a while; what cannot be asked again is held. While
// a reply comes that is dropped its link takes no more, unless a few are at that already: what is
// asked next goes to a new one.

void Relay::deliver_large(Link& link, Pending& pending, Session& session, const ReplyPiece& piece) {
  if (piece.first) {
    session.bulky = kBulkyFor;
    note_large_value(session,
                     link.announced() != SIZE_MAX ? link.announced() : limits::kHeldReplyBytes);
    const bool is_too_large = link.announced() > limits::kHeldReplyBytes;
    if (!link.is_lent() && ((is_too_large && ask_again_aside(link, pending, session)) ||
                            postpone(link, pending, session))) {
      pending.kind = PendingKind::kDiscard;
      return;
    }
  }
  if (is_hidden(session, pending, piece)) {
    if (piece.last) fill_slot(session, pending.slot, nullptr, 0, true);
    return;
  }
  stream(link, session, pending.slot, piece.view(), piece.last);
}

void Relay::stream(Link& link, Session& session, uint32_t slot, std::string_view bytes, bool last) {
  const bool is_head = session.slots.is_head(slot);
  if (is_head && may_borrow_ && bytes.size() >= kThroughBytes) {
    settle_through();
    through_ = {.session = &session, .link = nullptr, .bytes = bytes.data(), .size = bytes.size()};
    if (last) {
      if (session.slots.holds_any()) settle_through();  // what was held comes behind it
      session.slots.advance(chunks_, session.output);
    } else {
      session.slots.begin_front();
    }
    after_fill(session, bytes.size(), last);
  } else {
    fill_slot(session, slot, bytes.data(), bytes.size(), last);
  }
  link.mark_partly_delivered();
  link.note_progress(now_);
  if (link.is_lent() && !session.dead) update_flow(session, link);
}

void Relay::update_flow(Session& session, Link& lent) {
  const size_t most = lent.wants_reading ? session.pacing.high_water() : session.pacing.low_water();
  bool wants = session.output.size() <= most;
  const bool in_reply = lent.in_large_reply() && !lent.pendings().empty();
  // Invalidations are not to pile up at the backend.
  if (!in_reply && session.tracking != nullptr) wants = true;
  if (wants && in_reply) {
    const Pending& front = lent.pendings().front();
    wants = front.kind != PendingKind::kReply || session.slots.is_head(front.slot) ||
            session.slots.held_bytes() <= limits::kOutputHighWater;
  }
  if (!wants && session.buffers_lent) {
    wants = session.held_bytes() + 2 * limits::kBulkReadBytes <=
            pool(session.pool).plan->limits.max_client_output;
  }
  if (wants == lent.wants_reading) return;
  lent.note_progress(now_);
  lent.wants_reading = wants;
  attend(lent);
  if (!wants) {
    check_stalls_soon();
    if (waits_for_client(lent)) note_deadline(deadline_of(lent.pendings().front(), lent));
    return;
  }
  lent.note_heard(now_);
  note_deadline(now_ + backend_of(lent).first_check());
  if (!lent.carry.empty()) {
    resumable_links_.push_back(&lent);
    unsettled_ = true;
  }
}

// A large reply may take its time as long as it moves; and while it is the client that does not
// take it the server is not to blame. Others' requests behind it wait with it, though not for ever.
base::Instant Relay::deadline_of(const Pending& pending, const Link& link) const {
  const base::Duration patience = std::chrono::seconds(limits::kSlowReaderSeconds);
  const link::PoolLimits& limits = backend_of(link).limits();
  base::Duration limit = limits.wait_limit();
  // Without a request_timeout a command waits as long as its connection brings replies.
  if (limits.request_timeout == base::Duration::zero() && pending.arrival != base::kNever &&
      link.wants_reading) {
    return std::max(pending.arrival, link.heard()) + limit;
  }
  if (!link.is_lent()) {
    return std::clamp(link.progress(), pending.arrival, pending.arrival + patience) + limit;
  }
  if (!link.wants_reading) limit = std::max(limit, patience);
  // A command that the server may let wait for ever: what counts is its reply, which has begun.
  if (pending.arrival == base::kNever) return link.progress() + limit;
  return std::max(pending.arrival, link.progress()) + limit;
}

// What stands still stands still because of its client: one that does not take a large reply, or
// that owes the rest of an upload of which the server has all that came.
bool Relay::waits_for_client(const Link& link) {
  if (!link.is_lent() || link.pendings().empty()) return false;
  if (link.in_large_reply() || !link.wants_reading) return !link.wants_reading;
  if (!link.pendings().front().is_upload || link.unsent() > 0) return false;
  const Session* session = find_live(link.owner);
  return session != nullptr && session->large != nullptr && session->large->link == &link;
}

bool Relay::ask_again_aside(Link& link, const Pending& pending, Session& session) {
  const bool later_write = session.has_write_after(pending.slot);
  Backend& backend = *backends_[link.backend()];
  // A session is asked aside by one backend at a time: it has one side link.
  const auto here = std::ranges::count_if(backend.deferred(), [&](const link::DeferredAsk& ask) {
    return ask.pending.owner == session.id;
  });
  const bool is_aside_elsewhere =
      session.deferred != here ||
      (session.side != nullptr &&
       (session.side->backend() != link.backend() || session.side->flavor() != link.flavor()));
  if (pending.is_write || pending.is_retry || later_write || is_aside_elsewhere ||
      session.deferred == UINT16_MAX) {
    return false;
  }
  link::DeferredAsk ask;
  ask.pending = pending;
  ask.pending.is_retry = true;
  ask.pending.arrival = now_;  // the server has answered in time
  link.requests().copy_range(chunks_, link.front_begin(), pending.end, ask.bytes);
  ++backend.counters.retried;
  ++session.deferred;
  // Its next commands must not get onto the side link before earlier ones that may still go there.
  session.unsettled = true;
  check_stalls_soon();
  backend.deferred().push_back(std::move(ask));
  serve_side_waiters(backend);
  return true;
}

void Relay::serve_side_waiters(Backend& backend) {
  while (!backend.deferred().empty()) {
    link::DeferredAsk& ask = backend.deferred().front();
    Session* session = find_live(ask.pending.owner);
    if (session != nullptr) {
      Link* side = session->side;
      if (side == nullptr) {
        side = backend.take(link::LinkKind::kSide, session->flavor, now_);
        if (side == nullptr) return;
        side->owner = session->id;
        session->set_side(side);
        if (side->state() == LinkState::kClosed) open_link(*side);
      }
      --session->deferred;
      if (is_redis(side->flavor())) {
        select_database(*side, static_cast<uint16_t>(ask.pending.detail));
      }
      if (ask.pending.needs_fences) side->fences.ran_unknown = true;
      side->requests().append(chunks_, ask.bytes);
      ask.pending.arrival = now_;
      push_pending(*side, ask.pending);
      attend(*side);
      if (session->wait != Wait::kNone) resume_if_possible(*session);
    }
    ask.bytes.clear(chunks_);
    backend.deferred().pop_front();
  }
  while (!backend.side_waiters().empty()) {
    Session* session = sessions_.find(backend.side_waiters().front());
    if (session != nullptr && session->wait == Wait::kSideLink) {
      if (!backend.has_free(link::LinkKind::kSide, session->flavor)) return;
      make_runnable(*session);  // it takes the link when it runs
      backend.side_waiters().pop_front();
      return;  // the next one is served when that link is given back
    }
    backend.side_waiters().pop_front();
  }
}

void Relay::release_if_idle(Session& session, Link& lent) {
  if (!lent.pendings().empty()) return;
  if (session.large != nullptr && session.large->link == &lent) return;
  if (&lent == session.pin && session.holds_pin) return;
  Backend& backend = backend_of(lent);
  if (backend.removed() || lent.state() == LinkState::kRetiring || is_for_dump(lent)) {
    return drop_link(lent, LinkLoss::kUnwanted);
  }
  if (session.tracking != nullptr && session.tracking->find(lent) != nullptr) {
    if (&lent == session.pin) session.set_pin(nullptr);
    return;
  }
  if (session.monitor != nullptr && lent.expects_lines()) return;
  if (backend.renewal.is_stale(lent.opening())) return drop_link(lent, LinkLoss::kUnwanted);
  if (&lent == session.pin) {
    session.set_pin(nullptr);
  } else {
    session.set_side(nullptr);
  }
  if (!lent.wants_reading) {  // it was not read for the sake of this client
    lent.wants_reading = true;
    attend(lent);
    if (!lent.carry.empty()) resumable_links_.push_back(&lent);
  }
  guard_.on_given_back(lent);
  backend.give_back(lent);
  serve_side_waiters(backend);
  if (!backend.pin_waiters().empty()) [[unlikely]]
    wake_pin_waiters(backend);
}

// --- joins and questions ---

void Relay::deliver_to_join(Link& link, Pending& pending, const ReplyPiece& piece) {
  Join* join = joins_.find(pending.owner);
  if (join == nullptr) {
    pending.kind = PendingKind::kDiscard;
    return;
  }
  if (find_live(join->session) != nullptr) ReplyGuard::note_answered(link, join->session);
  Fragment& fragment = join->fragments()[pending.slot];
  if (fragment.end == FragmentEnd::kOpen) {
    Session* session = find_live(join->session);
    // A read is asked again if its connection ends, also in the middle of a large reply.
    if (piece.first) fragment.reply.clear();
    hold_joined(session, *join, fragment, piece.view());
    if (link.is_lent() && session != nullptr && session->tracking != nullptr) [[unlikely]]
      Invalidations::on_reply(*session, link, join->slot);
  }
  if (!piece.last) return;
  if (fragment.end == FragmentEnd::kOpen) fragment.end = FragmentEnd::kAnswered;
  if (--join->open_fragments == 0) finish_join(*join);
}

// One reply may be as large as max_split; what else is held for the client may not be larger than
// max_client_output. For a client that is gone nothing is held.
void Relay::hold_joined(Session* session, Join& join, Fragment& fragment, std::string_view bytes) {
  join.held_bytes += bytes.size();
  if (session == nullptr || join.held_bytes > pool(session->pool).plan->limits.max_split) {
    base::release(fragment.reply);
    fragment.end = FragmentEnd::kTooLarge;
  } else {
    fragment.reply.append(bytes);
  }
  if (session == nullptr) return;
  session->joined_bytes += bytes.size();
  const size_t held = session->joined_bytes + session->output.size() + session->slots.held_bytes();
  if (held - join.held_bytes > pool(session->pool).plan->limits.max_client_output)
    cut_off(*session);
}

void Relay::finish_join(Join& join) {
  Session* session = find_live(join.session);
  if (session != nullptr) session->joined_bytes -= join.held_bytes;
  // (INFO does without, and of EXEC more is to come.)
  const bool may_hang_up = session != nullptr && pool(session->pool).plan->closes_on_failure &&
                           !join.is_silent && join.kind != JoinKind::kInfo &&
                           join.kind != JoinKind::kExec;
  if (may_hang_up && join.first_without_reply() != nullptr) {
    hang_up(*session);
  } else if (session != nullptr) {
    base::ByteChain rendered;
    dialect_of(*session).render_join(*session, join, rendered);
    if (join.is_silent) rendered.clear(chunks_);
    if (through_.session == session) settle_through();
    session->slots.fill(chunks_, join.slot, rendered, true, session->output);
    after_fill(*session, join.held_bytes, true);
  }
  if (free_join_memory_.size() < kKeptJoinMemory) {
    for (Fragment& fragment : join.fragments()) {
      fragment.end = FragmentEnd::kOpen;
      if (fragment.reply.capacity() > limits::kReadBytes) base::release(fragment.reply);
      fragment.reply.clear();
    }
    join.memory.order.clear();
    join.memory.keys.clear();
    join.memory.key_sizes.clear();
    const bool is_large = join.memory.fragments.capacity() > limits::kPartsAtOnce ||
                          join.memory.order.capacity() > limits::kReadBytes ||
                          join.memory.keys.capacity() > limits::kReadBytes;
    if (!is_large) free_join_memory_.push_back(std::move(join.memory));
  }
  joins_.erase(join.id);
}

void Relay::deliver_to_question(Link& link, Pending& pending, const ReplyPiece& piece) {
  if (!piece.last) return;
  // An answer in pieces is not kept, but the client that waits for it has to go on.
  const std::string_view said =
      piece.whole() ? piece.view() : "-ERR the backend's answer about this command is too long\r\n";
  Session* session = find_live(pending.owner);
  if (session != nullptr) ReplyGuard::note_answered(link, session->id);
  if (pending.slot == kTrackingQuestion) {
    if (session != nullptr) {
      invalidations_->on_answer(*session, backend_of(link), pending, said);
    }
  } else if (pending.slot == kMonitorQuestion) {
    if (session != nullptr) monitors_->on_answer(*session, backend_of(link), said);
  } else {
    const bool was_selected = pending.slot == kDatabaseQuestion && said.starts_with('+') &&
                              link.database() == link::kOpenDatabase;
    if (was_selected) link.set_database(static_cast<uint16_t>(pending.detail));
    redis_->on_answer(session, backend_of(link), pending, said);
  }
  if (session != nullptr && session->wait == Wait::kQuestion) make_runnable(*session);
}

// A step of a blocked command: the dialect says whether its answer is the command's.
void Relay::deliver_round(Link& link, Pending& pending, ReplyPiece piece) {
  Session* session = find_live(pending.owner);
  if (session == nullptr || session->blocked == nullptr) {
    pending.kind = PendingKind::kDiscard;
    return;
  }
  const auto part = redis_->on_round(*session, pending, piece);
  if (!part.is_reply) {
    if (!piece.last) pending.kind = PendingKind::kDiscard;
    return;
  }
  pending.kind = PendingKind::kReply;
  pending.shape = session->blocked->is_silent ? kSilent : kAsIs;
  session->blocked.reset();
  piece.bytes += part.without;
  piece.size -= part.without;
  deliver_to_session(link, pending, piece);
}

// The end of one backend's part is the list's only if no other comes behind it.
void Relay::deliver_dump(Link& link, Pending& pending, const ReplyPiece& piece) {
  Session* session = find_live(pending.owner);
  if (session == nullptr || session->dump == nullptr) {
    pending.kind = PendingKind::kDiscard;
    return;
  }
  const uint32_t slot = session->dump->slot;
  const auto part = memcached_text_->on_dump(*session, piece);
  if (part.ends) session->dump.reset();
  const bool shown_ends = part.ends && part.behind.empty();
  if (!part.shown.empty()) stream(link, *session, slot, part.shown, shown_ends);
  if (session->dead) return;
  if (!part.behind.empty()) {
    fill_slot(*session, slot, part.behind.data(), part.behind.size(), true);
  } else if (piece.last && !part.ends) {
    go_on_later(*session);
  }
}

void Relay::select_database(Link& link, uint16_t database) {
  if (link.database() == database) [[likely]]
    return;
  std::string& text = scratch_;
  text.clear();
  const BackendPlan& server = *backend_plans_[link.backend()];
  redis::append_select(text, database == 0 ? server.database : database);
  append_request(link, text.data(), text.size());
  push_pending(link, {.detail = database,
                      .arrival = now_,
                      .kind = PendingKind::kDiscard,
                      .wrong_types = kWrongForSelect});
  link.set_database(database);
}

std::optional<uint32_t> Relay::slot_of(const Pending& pending) {
  if (pending.kind == PendingKind::kReply) return pending.slot;
  if (pending.kind != PendingKind::kFragment) return std::nullopt;
  const Join* join = joins_.find(pending.owner);
  return join != nullptr ? std::optional(join->slot) : std::nullopt;
}

// --- for Replication ---

Link* Relay::versioned_link(Backend& backend) {
  if (!backend.available()) return nullptr;
  Link& link = backend.main_link(link::Flavor::kResp3, 0);
  if (link.state() == LinkState::kClosed) {
    if (now_ < link.not_before()) return nullptr;
    open_link(link);
  }
  return link.has_room() && !skips_replica(link) ? &link : nullptr;
}

void Relay::send_versioned(Link& link, std::string_view bytes, base::SlabId question,
                           uint32_t replies) {
  append_request(link, bytes.data(), bytes.size());
  Backend& backend = backend_of(link);
  backend.counters.request_bytes += bytes.size();
  ++backend.counters.requests;
  // Each ends where the last command ends: none of them counts as sent before all are.
  for (; replies > 0; --replies) {
    push_pending(
        link,
        {.owner = question, .arrival = now_, .kind = PendingKind::kVersioned, .is_write = true});
  }
}

void Relay::renew_versioned(cluster::BackendId server, uint64_t opening) {
  Link* broken = nullptr;
  backends_[server]->for_each_link([&](Link& link) {
    if (link.opening() == opening) broken = &link;
  });
  if (broken != nullptr) drop_link(*broken, LinkLoss::kProtocol);
}

uint32_t Relay::open_slot(Session& session, bool& is_silent) {
  ++pool(session.pool).counters.commands;
  is_silent = session.replies_off || std::exchange(session.skip_next_reply, false);
  return session.slots.open();
}

void Relay::answer_slot(base::SlabId id, uint32_t slot, std::string_view reply) {
  Session* session = find_live(id);
  if (session != nullptr) fill_slot(*session, slot, reply.data(), reply.size(), true);
}

void Relay::on_tried(base::SlabId id, bool got_nothing, std::string_view reply) {
  Session* session = find_live(id);
  if (session == nullptr || session->blocked == nullptr) return;
  redis_->on_tried(*session, got_nothing, reply);
}

void Relay::wake_blocked(base::SlabId id, bool now) {
  Session* session = find_live(id);
  if (session == nullptr || session->blocked == nullptr) return;
  if (now) session->blocked->again_at = now_;
  go_on_later(*session);
}

void Relay::answer_fragment(base::SlabId id, uint32_t number, std::string_view reply) {
  Join* join = joins_.find(id);
  if (join == nullptr) return;
  Fragment& fragment = join->fragments()[number];
  hold_joined(find_live(join->session), *join, fragment, reply);
  if (fragment.end == FragmentEnd::kOpen) fragment.end = FragmentEnd::kAnswered;
  if (--join->open_fragments == 0) finish_join(*join);
}

void Relay::wake_waiter(base::SlabId id) {
  Session* session = sessions_.find(id);
  if (session != nullptr && session->wait == Wait::kBackend) make_runnable(*session);
}

}  // namespace quorate::relay
