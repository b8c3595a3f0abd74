// Clients that do not read, or stop in the middle of an upload: what is held for them, and what
// becomes of the connections that are lent to them. The arithmetic is in session/pacing.h.
//
// A session that waits for a backend is not read: that wait ends by itself. A session that waits
// for its client is always read, because the client may be waiting to write.
//
// A lent connection is read only as fast as its client reads. If other clients need it, its replies
// are buffered instead, within max_client_output. If they do not fit and the client does not move,
// the client loses the connection. A client that waits for one gets an error after busy_timeout.
#include <algorithm>
#include <chrono>

#include "proxy/relay/relay.h"

namespace quorate::relay {

namespace {

/// How often stalled clients are looked at, while there are any.
constexpr base::Duration kStallCheck = std::chrono::milliseconds(250);
/// How long a lent connection that other clients need may stand still.
constexpr base::Duration kStallWhenNeeded = std::chrono::seconds(2);
/// If nobody needs it, its replies are buffered after this time. It may stand still twice as long.
constexpr base::Duration kStallWhenNotNeeded = std::chrono::seconds(limits::kSlowReaderSeconds / 2);
/// Reports for the log between two calls of on_time(). The metric counts all.
constexpr size_t kKeptLimitReports = 64;

}  // namespace

// --- commands and replies that are held ---

void Relay::decide_on_reading(Session& session) {
  bool wants = session.wait == Wait::kNone;
  if (session.closing) {
    wants =
        !session.wants_close;  // its bytes are dropped, so that it gets to read its last replies
  } else if (session.wait == Wait::kPaused) {
    wants = session.backlog_bytes() <= limits::kOutputHighWater;
  } else if (!wants && (session.wait == Wait::kBlocked || session.is_output_full())) {
    const bool is_near_bound =
        session.held_bytes() > pool(session.pool).plan->limits.max_client_output / 2;
    wants = !is_near_bound || session.backlog == nullptr || !session.pacing.pauses(now_);
    if (!wants) {
      next_pause_check_ = std::min(next_pause_check_, now_ + kStallCheck);
      note_deadline(next_pause_check_);
    }
  }
  if (wants == session.wants_reading) return;
  session.wants_reading = wants;
  attend(session);
}

void Relay::check_paused_readers() {
  if (now_ < next_pause_check_) return note_deadline(next_pause_check_);
  next_pause_check_ = base::kNever;
  sessions_.for_each([this](Session& session) {
    if (!session.wants_reading) decide_on_reading(session);
  });
}

// The last `fresh` bytes were read now; those before them are the session's carry.
void Relay::consume_with_care(Session& session, const char* begin, const char* end, size_t fresh) {
  if (session.closing) {
    session.carry.release();
    return decide_on_reading(session);
  }
  if (session.output.size() > limits::kOutputHighWater / 2) {
    if (!session.authenticated) return cut_off(session);  // a stranger gets no memory
    session.pacing.limit_credit(session.held_bytes());
    session.pacing.on_sent_without_reading(fresh);
  }
  if (session.wait == Wait::kNone && session.backlog == nullptr) {
    consume(session, begin, end);
  } else {
    keep_in_backlog(session, begin, end);
  }
  pace(session);
}

void Relay::after_fill_of_waiting(Session& session, size_t count, bool last) {
  const PoolPlan& plan = *pool(session.pool).plan;
  session.pacing.on_piece(count, last, plan.limits.max_client_output, plan.limits.max_pipeline);
  pace(session);
}

void Relay::note_large_value(Session& session, uint64_t size) {
  const PoolPlan& plan = *pool(session.pool).plan;
  session.pacing.on_value(size, plan.limits.max_client_output, plan.limits.max_pipeline);
}

// Enforces the bound, and restarts everything that the session has room for again.
void Relay::pace(Session& session) {
  // During CLIENT PAUSE a client is not read any more long before that.
  if (session.wait != Wait::kPaused &&
      session.held_bytes() > pool(session.pool).plan->limits.max_client_output) {
    cut_off(session);
  }
  if (session.dead) return;
  session.for_each_lent([&](link::Link& lent) {
    if (!lent.wants_reading) update_flow(session, lent);
  });
  if (session.postponed != nullptr) go_on_later(session);
  resume_if_possible(session);
  decide_on_reading(session);
}

// The window comes too late where large replies follow many small ones. Returns false if the reply
// has to be held.
bool Relay::postpone(link::Link& link, const link::Pending& pending, Session& session) {
  const size_t most =
      session.pacing.high_water() + pool(session.pool).plan->limits.max_client_output / 4;
  if (session.output.size() + session.slots.held_bytes() <= most) return false;
  if (pending.is_write || pending.is_retry || session.has_write_after(pending.slot)) return false;
  if (session.is_blocked() || session.wait == Wait::kQuestion || session.wait == Wait::kLogin) {
    return false;
  }
  // The session would wait for the reply to an upload whose rest it does not read any more.
  if (session.large != nullptr && session.large->link != nullptr) return false;
  session::PostponedReads::Read read{
      .pending = pending, .backend = link.backend(), .flavor = link.flavor(), .request = {}};
  copy_request(link, pending, read.request);
  if (session.postponed == nullptr) session.postponed = std::make_unique<session::PostponedReads>();
  session.postponed->add(std::move(read));
  session.wait = Wait::kAnswered;  // no later command may overtake it
  pace(session);
  return true;
}

// Sends one window of postponed reads, if it is their turn and the client has made room.
void Relay::ask_postponed(Session& session) {
  session::PostponedReads& reads = *session.postponed;
  if (session.is_output_full()) return decide_on_reading(session);
  if (!session.slots.is_head(reads.first_slot())) return;
  for (uint32_t left = session.pacing.window(); left > 0 && !reads.empty(); --left) {
    session::PostponedReads::Read read = reads.take_first();
    link::Backend& from = *backends_[read.backend];
    link::Link* link = from.available() ? &from.main_link(read.flavor, session.id.place) : nullptr;
    const bool is_closed = link != nullptr && link->state() == link::LinkState::kClosed;
    if (link == nullptr || (is_closed && now_ < link->not_before())) {
      end_request(from, read.pending, RequestEnd::kNotExecuted);
      continue;
    }
    if (is_closed) open_link(*link);
    if (pool(session.pool).plan->protocol == cluster::Protocol::kRedis) {
      select_database(*link, static_cast<uint16_t>(read.pending.detail));
    }
    read.pending.arrival = now_;
    forward_again(*link, read.pending, read.request);
    ++from.counters.retried;
  }
  if (reads.empty()) session.postponed.reset();
}

void Relay::report_limit(const Session& session, link::ClientLimit limit, std::string_view effect) {
  PoolRuntime& runtime = pool(session.pool);
  const auto index = static_cast<size_t>(limit);
  ++runtime.counters.limits_reached[index];
  if (limit_reports_.size() >= kKeptLimitReports) return;
  limit_reports_.push_back({.pool = runtime.plan->name,
                            .client = session.peer.text(session.local_address()),
                            .limit = link::kClientLimitKeys[index],
                            .effect = effect});
  note_deadline(now_);
}

// --- lent connections ---

void Relay::check_stalls_soon() { note_deadline(now_ + kStallCheck); }

void Relay::expire_side_waiters(link::Backend& backend) {
  auto& waiters = backend.side_waiters();
  for (; !waiters.empty(); waiters.pop_front()) {
    Session* session = find_live(waiters.front());
    if (session == nullptr || session->wait != Wait::kSideLink) continue;
    if (now_ < session->side_deadline) break;
    session->side_deadline = now_;  // its command is dispatched again, and is refused then
    make_runnable(*session);
  }
  // A client that was woken for a free connection may not have taken it.
  serve_side_waiters(backend);
  if (!waiters.empty() || !backend.deferred().empty()) check_stalls_soon();
}

// `links`: the open connections of the backend.
void Relay::reclaim_lent(link::Backend& backend, const std::vector<link::Link*>& links) {
  // Each waiting client takes one connection away at most.
  size_t waiting = backend.side_waiters().size() + backend.deferred().size();
  for (link::Link* lent : links) {
    Session* holder = lent->is_lent() ? sessions_.find(lent->owner) : nullptr;
    if (holder == nullptr) continue;
    const bool uploads = holder->large != nullptr && holder->large->link == lent;
    const bool is_unread = !lent->wants_reading && !lent->pendings().empty();
    if (holder->dead) {  // it only waits to read its last replies
      drop_link(*lent, LinkLoss::kUnwanted);
    } else if (uploads || is_unread) {
      check_stalls_soon();
      const bool is_side = lent->kind() == link::LinkKind::kSide;
      const bool is_needed =
          !backend.has_free(lent->kind(), lent->flavor()) && (!is_side || waiting > 0);
      if (reclaim(*holder, *lent, is_needed) && is_needed && is_side) --waiting;
    }
  }
}

// Returns true if the connection is free now, or is on its way to that.
bool Relay::reclaim(Session& holder, link::Link& lent, bool is_needed) {
  const bool is_unread = !lent.wants_reading;
  const base::Duration stalled = now_ - (is_unread ? lent.progress() : holder.last_input);
  if (!is_needed && stalled < kStallWhenNotNeeded) return false;
  const bool cannot_fit = lent.in_large_reply() && lent.announced() != SIZE_MAX &&
                          lent.announced() > pool(holder.pool).plan->limits.max_client_output;
  if (is_unread && !holder.buffers_lent && !cannot_fit) {
    holder.buffers_lent = true;
    update_flow(holder, lent);
    return true;
  }
  const bool is_clients_fault = is_unread
                                    ? !holder.output.empty()
                                    : holder.wait == Wait::kNone && lent.requests().unsent() == 0;
  const base::Duration patience = is_needed ? kStallWhenNeeded : 2 * kStallWhenNotNeeded;
  if (!is_clients_fault || stalled < patience) return false;
  report_limit(holder,
               lent.kind() == link::LinkKind::kSide ? link::ClientLimit::kSideConnections
                                                    : link::ClientLimit::kPinnedConnections,
               is_unread ? "it did not read its reply, and lost its backend connection"
                         : "it did not send the rest of a value, and lost its backend connection");
  drop_link(lent, LinkLoss::kUnwanted);
  return true;
}

}  // namespace quorate::relay
