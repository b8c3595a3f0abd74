#include "proxy/relay/backends/timeouts.h"

#include <algorithm>
#include <cstdint>

#include "consensus/base/pacing.h"

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::LinkState;
using link::Pending;
using link::PendingKind;

void Timeouts::check(Backend& backend) {
  closer_.share_heard(backend);
  open_links_.clear();
  backend.for_each_link([this](Link& link) {
    if (link.state() != LinkState::kClosed && !link.is_for_busy_server())
      open_links_.push_back(&link);
  });
  for (Link* link : open_links_) expire_link(backend, *link);
  lent_.reclaim_stalled(backend, open_links_);
  for (const Link* link : open_links_) watch_silence(backend, *link);
  backend.forget_closed(turn_.now());
  backend.expire_large_reads(turn_.now());
  expire_deferred(backend);
  expire_side_waiters(backend);
  if (backend.removed()) return;
  receivers_.notify(&Receiver::check_timeouts, backend);
  if (!backend.down()) return;
  if (backend.retry_at() > turn_.now()) {
    // Each call of Relay::on_time() visits all backends.
    return turn_.wake_at(
        std::max(backend.retry_at(), turn_.now() + base::pause_after_pass(backends_.size())));
  }
  backends_.reconnect(backend);
}

void Timeouts::expire_link(Backend& backend, Link& link) {
  const auto& limits = backend.limits();
  auto& pendings = link.pendings();
  if (link.state() == LinkState::kConnecting || link.state() == LinkState::kHandshake) {
    // A busy server's kernel still accepts connections, so the handshake gets busy_timeout.
    // So does that of TLS, which the dialer makes while the link is still connecting.
    const base::Duration for_tls =
        backends_.plan_of(link.backend()).tls ? limits.busy_timeout : base::Duration{};
    base::Instant deadline =
        link.state() == LinkState::kConnecting
            ? link.times.opened + limits.connect_timeout + for_tls
            : std::max(link.times.opened, link.times.last_received) + limits.busy_timeout;
    if (!pendings.empty() && pendings.front().arrival != base::kNever) {
      deadline = std::min(deadline, backends_.deadline_of(pendings.front(), link));
    }
    if (deadline <= turn_.now()) return closer_.drop(link, LinkLoss::kTimedOut);
    return turn_.wake_at(deadline);
  }
  if (link.is_lent() && link.owner == base::SlabId{}) {
    const base::Instant deadline = LentLinks::idle_deadline(link);
    if (deadline <= turn_.now()) return closer_.give_up(link);
    turn_.wake_at(deadline);
  }
  if (clients_.stalls(link)) {
    if (limits.request_timeout == base::Duration::zero()) return;  // LentLinks has its own limit
    const base::Instant deadline = backends_.deadline_of(pendings.front(), link);
    if (deadline <= turn_.now()) return closer_.give_up(link);  // the server has not failed
    return turn_.wake_at(deadline);
  }

  bool expired = false;
  bool live = false;
  bool all_sent = true;
  OldestTurn oldest_turn{};
  for (uint32_t i = 0; i < pendings.size(); ++i) {
    Pending& pending = pendings[i];
    if (pending.is_timed_out) continue;
    if (pending.is_blocking && pending.arrival == base::kNever) break;
    const base::Instant deadline = backends_.deadline_of(pending, link);
    if (deadline > turn_.now()) {
      turn_.wake_at(deadline);
      live = true;
      break;
    }
    if ((!pending.is_retry || link.redis.awaits_acks) &&
        limits.request_timeout == base::Duration::zero() &&
        primaries_.has_failover_target(backend)) {
      // The group is about to replace a primary that is silent for so long: the reads move on.
      backend.on_timeout();
      return closer_.drop(link, LinkLoss::kStuck);
    }
    if (!expired) {
      clients_.recover_traces(link);
      oldest_turn = closer_.oldest_turn_of(link, LinkLoss::kStuck);
    }
    expired = true;
    const bool sent = pending.end <= link.requests().sent();
    all_sent = all_sent && sent;
    expire_request(backend, link, pending, sent, closer_.is_suspect(link, i, oldest_turn));
  }
  if (!expired) return;
  backend.on_timeout();
  backends_.report(link.backend(), LinkEvent::Kind::kFailed, LinkLoss::kStuck);
  // The link is closed if it is lent, if all its requests have timed out, or if a request that was
  // reported as not executed could still be sent. Otherwise the link retires, so that later
  // requests get their replies.
  if (link.is_lent() || !live || !all_sent) return closer_.drop(link, LinkLoss::kStuck);
  if (link.takes_requests()) backend.retire(link);
}

void Timeouts::expire_request(Backend& backend, Link& link, Pending& pending, bool sent,
                              bool is_suspect) {
  pending.is_timed_out = true;
  if (&pending == &link.pendings().front()) closer_.cancel_partial_reply(link);
  const RequestEnd end = !sent              ? RequestEnd::kNotExecuted
                         : pending.is_write ? RequestEnd::kUnknown
                                            : RequestEnd::kTimedOut;
  is_suspect ? closer_.end_suspect(backend, pending, end)
             : closer_.end_request(backend, pending, end);
  pending.kind = PendingKind::kDiscard;
}

void Timeouts::expire_deferred(Backend& backend) {
  const base::Duration timeout = backend.limits().side_wait();
  auto& deferred = backend.waiters.deferred;
  while (!deferred.empty()) {
    const Pending pending = deferred.front().pending;
    if (pending.arrival + timeout > turn_.now()) return turn_.wake_at(pending.arrival + timeout);
    deferred.front().bytes.clear(chunks_);
    deferred.pop_front();
    if (Session* session = clients_.find_live(pending.owner)) {
      --session->deferred;
      clients_.report_limit(*session, link::ClientLimit::kSideConnections,
                            "a read failed: no side connection became free in time");
    }
    closer_.end_request(backend, pending, RequestEnd::kTimedOut);
  }
}

void Timeouts::expire_side_waiters(Backend& backend) {
  auto& waiters = backend.waiters.for_side;
  for (; !waiters.empty(); waiters.pop_front()) {
    Session* session = clients_.find_live(waiters.front());
    if (session == nullptr || session->wait != Wait::kSideLink) continue;
    if (turn_.now() < session->side_deadline) break;
    session->side_deadline = turn_.now();  // the next dispatch refuses the command
    clients_.resume(*session);
  }
  // A client that was woken for a free connection may not have taken it.
  links_.serve_side_waiters(backend);
  if (!waiters.empty() || !backend.waiters.deferred.empty()) clients_.check_stalls_soon();
}

void Timeouts::watch_silence(Backend& backend, const Link& link) {
  const base::Instant since = link.silent_since();
  if (since == base::kNever || clients_.stalls(link)) return;
  if (turn_.now() < since + link::kLateReply) return turn_.wake_at(since + link::kLateReply);
  if (backend.may_report_lateness(turn_.now())) {
    backends_.report(backend.number(), LinkEvent::Kind::kLate, LinkLoss::kStuck);
  }
  turn_.wake_at(turn_.now() + link::kLateReply);
}

}  // namespace quorate::relay
