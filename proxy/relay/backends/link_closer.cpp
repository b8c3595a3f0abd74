#include "proxy/relay/backends/link_closer.h"

#include <algorithm>
#include <utility>

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::LinkState;
using link::Pending;
using link::PendingKind;

namespace {

constexpr std::string_view kScriptNotRepeated =
    "-ERR the script was not executed: the primary has failed, perhaps because of this script\r\n";
constexpr std::string_view kCommandNotRepeated =
    "-ERR the command was not executed: its server has failed, perhaps because of this command\r\n";

}  // namespace

void LinkCloser::drop(Link& link, LinkLoss loss) {
  if (link.state() == LinkState::kClosed) return;
  clients_.recover_traces(link);
  receivers_.notify(&Receiver::take_requests, link, loss);
  receivers_.notify(&Receiver::on_link_closing, link, loss);
  Backend& backend = backends_.of(link);
  const LinkState state = link.state();
  const bool served = state == LinkState::kReady || state == LinkState::kRetiring;
  if (!link.is_for_busy_server()) record(link, loss, served);

  if (turn_.borrowed().link == &link) turn_.take_borrowed();
  Link* const fallback = served ? nullptr : fallback_for(link, loss);
  const bool may_retry =
      fallback != nullptr || (served && state != LinkState::kRetiring && !link.is_lent() &&
                              backend.available() && turn_.now() >= link.times.not_before);
  std::vector<Pending> again;
  base::ByteChain bytes;
  end_requests(link, loss, may_retry, again, bytes);

  // A dead session must forget the link too: the link may be lent again before the session is
  // freed.
  Session* owner = link.is_lent() ? clients_.find(link.owner) : nullptr;
  backends_.close(link);
  if (link.is_lent()) {
    if (fallback != nullptr) {
      turn_.copy_borrowed(*fallback, chunks_);
      requeue(*fallback, again, bytes);
      turn_.attend(*fallback);
    }
    if (owner != nullptr) lose_lent(*owner, link);
    if (link.owner != base::SlabId{}) backend.give_back(link, turn_.now());
  } else if (link.is_feed()) {
    receivers_.notify(&Receiver::on_feed_lost, backend, served && loss != LinkLoss::kUnwanted);
  } else if (link.kind() == link::LinkKind::kTracking) {
    if (served) receivers_.notify(&Receiver::on_tracking_link_lost, backend);
  } else if (link.kind() == link::LinkKind::kAcks || link.kind() == link::LinkKind::kWaits ||
             link.is_for_busy_server()) {
    // The next round or request opens the link again.
  } else if (state == LinkState::kRetiring) {
    // Backend::forget_closed() frees the link when the io layer is done with it.
  } else if (!again.empty()) {
    backends_.open(link);
    requeue(link, again, bytes);
  } else if (backend.available() && backend.limits().preconnect && link.user == link::kNoUser &&
             !primaries_.has_other_primary(backend) && turn_.now() >= link.times.not_before &&
             !backends_.is_observer()) {
    backends_.open(link);  // all observers would do this at the same moment
  }

  // A client may try again before the control thread has told the workers of this loss.
  const bool is_silent = loss == LinkLoss::kStuck;
  if (served && (is_silent || (loss == LinkLoss::kClosed && link.is_lent())))
    close_idle_links(backend, is_silent);
  if (!backend.available()) refuse_waiters(backend);
  if (backend.down()) turn_.wake_at(backend.retry_at());
  links_.serve_side_waiters(backend);
  links_.wake_queue_waiters(backend);
  links_.dismiss_waiters(link);
  if (!backend.waiters.for_pin.empty()) links_.wake_pin_waiters(backend);
}

Link* LinkCloser::fallback_for(const Link& link, LinkLoss loss) {
  Backend& backend = backends_.of(link);
  const bool is_refused = link.kind() == link::LinkKind::kSide && loss != LinkLoss::kUnwanted &&
                          loss != LinkLoss::kTimedOut && backend.available();
  const Session* owner = is_refused ? clients_.find_live(link.owner) : nullptr;
  if (owner == nullptr || link.sync.ran_unknown || link.requests().size() > limits::kReadBytes)
    return nullptr;
  for (uint32_t i = 0; i < link.pendings().size(); ++i) {
    if (link.pendings()[i].is_upload || link.pendings()[i].is_retry) return nullptr;
  }
  Link& main = main_link_of(*owner, backend, link.flavor());
  return main.state() == LinkState::kReady && main.has_room() ? &main : nullptr;
}

void LinkCloser::close_idle_links(Backend& backend, bool is_silent) {
  const bool is_quorum = pools_[backend.pool()].plan->is_quorum();
  for (Link* link : backend.links()) {
    if (link->state() != LinkState::kReady || !link->pendings().empty()) continue;
    // A short request_timeout must not make a slow server's connections start again and again.
    const bool is_idle = turn_.now() - link->times.last_received >= kIdleLink;
    const bool is_free = link->is_lent() && link->owner == base::SlabId{};
    const bool is_shared =
        link->kind() == link::LinkKind::kMain || link->kind() == link::LinkKind::kUrgent;
    // A PING finds a reset at once, and keeps a connection that a new one might not replace.
    const bool gets_ping = !is_silent && link->speaks_resp() && !is_quorum;
    if (is_free ? is_idle || !is_silent : is_shared && is_idle && !gets_ping) give_up(*link);
  }
}

void LinkCloser::record(Link& link, LinkLoss loss, bool served) {
  Backend& backend = backends_.of(link);
  const bool was_down = backend.down();
  backend.count_closed(link);
  // A link that no session has waited for may time out on a busy server. That is not a failure.
  const bool was_ahead_of_need =
      !served && loss == LinkLoss::kTimedOut && link.is_lent() && link.owner == base::SlabId{};
  if (was_ahead_of_need) {
    link.times.not_before = turn_.now() + backend.limits().reconnect_backoff_max;
  } else if (loss != LinkLoss::kUnwanted && !backends_.is_for_near_cache(link)) {
    ++(served ? backend.counters.connections_lost : backend.counters.connect_failures);
    // Healthy servers close connections, too (idle time-outs, CLIENT KILL). A pause is needed only
    // if the next connection may end as quickly.
    const base::Duration age = turn_.now() - link.times.opened;
    const bool was_useful = loss == LinkLoss::kClosed &&
                            (link.has_answered() || age >= backend.limits().reconnect_backoff);
    if (!served || (age < kYoungLink && !was_useful))
      backend.on_failure(link, turn_.now(), random_);
    const auto kind = backend.down() && !was_down ? LinkEvent::Kind::kDown
                      : served                    ? LinkEvent::Kind::kLost
                                                  : LinkEvent::Kind::kFailed;
    backends_.report(link.backend(), kind, loss);
    if (served && loss == LinkLoss::kClosed) let_probe_go_first(backend, link);
  }
}

void LinkCloser::let_probe_go_first(Backend& backend, Link& link) {
  if (!backends_.is_observer() || facts_.workers == 1 || backend.counters.connected != 0 ||
      backend.is_idle || !primaries_.has_failover_target(backend)) {
    return;
  }
  const int64_t pause = kTimeForProbe.count();
  link.times.not_before = turn_.now() + base::Duration{pause + random_.between(0, pause / 2)};
  backend.set_down(link.times.not_before);
}

void LinkCloser::count_end(Backend& backend, const Pending& pending, RequestEnd end) {
  switch (end) {
    case RequestEnd::kNotExecuted: ++backend.counters.unavailable; break;
    case RequestEnd::kTimedOut: ++backend.counters.timed_out; break;
    case RequestEnd::kUnknown:
      ++backend.counters.unknown;
      if (blocks(pending)) ++backend.counters.unknown_pops;
      break;
  }
}

void LinkCloser::end_request(Backend& backend, const Pending& pending, RequestEnd end) {
  count_end(backend, pending, end);
  if (pending.kind == PendingKind::kDiscard) return;
  if (pending.kind == PendingKind::kReceiver) {
    return receivers_[pending.receiver].on_no_reply(backend, pending, end);
  }
  Session* session = clients_.find_live(pending.owner);
  if (session == nullptr) return;
  output_.tracer().on_request(*session, pending.slot, backend.number(), pending.arrival);
  ++pools_[session->pool].counters.own_errors;
  const bool is_silent = pending.shape == kSilent;
  if (!is_silent && !blocks(pending) && clients_.hang_up(*session)) return;
  scratch_.clear();
  dialects_.of(*session).append_end(scratch_, backend, pending, end);
  if (blocks(pending)) return output_.close_blocked(*session, pending.slot, scratch_);
  output_.answer(*session, pending.slot, scratch_, is_silent);
}

base::Instant LinkCloser::share_heard(Backend& backend) {
  base::Instant own{};
  backend.for_each_link([&own](const Link& link) {
    if (!link.is_for_busy_server()) own = std::max(own, link.times.last_received);
  });
  auto& shared = facts_.heard_from[backend.number() % facts_.heard_from.size()];
  base::Instant others = shared.load();
  while (others < own && !shared.compare_exchange_weak(others, own)) continue;
  return std::max(own, others);
}

OldestTurn LinkCloser::oldest_turn_of(const Link& link, LinkLoss loss) {
  if (link.pendings().empty()) return {};
  return {link.pendings().front().arrival,
          loss == LinkLoss::kClosed ? turn_.now() : share_heard(backends_.of(link))};
}

bool LinkCloser::is_suspect(const Link& link, uint32_t index, const OldestTurn& turn) {
  const Pending& pending = link.pendings()[index];
  if (joins_.session_of(pending) == nullptr) return false;
  const link::RequestQueue& requests = link.requests();
  // A sync marker before the request does no harm.
  const uint64_t begin = index == 0 ? link.front_begin() : link.pendings()[index - 1].end;
  const bool has_reply = index == 0 && (link.is_gated || link.partly_delivered());
  const bool is_kept =
      begin < pending.end && begin >= std::max(requests.kept(), link.redis.whole_from);
  if (!link.speaks_resp() || pending.end > requests.sent() || has_reply || !is_kept ||
      pending.is_blocking || !turn.includes(pending.arrival)) {
    return false;
  }
  std::string request(static_cast<size_t>(pending.end - begin), '\0');
  requests.copy_out(begin, request.size(), request.data());
  return dialects_.of(link.flavor()).is_dangerous(*backends_.pool_of(link).plan, request);
}

void LinkCloser::end_suspect(Backend& backend, const Pending& pending, RequestEnd end) {
  Session* session = joins_.session_of(pending);
  const PoolPlan& pool = *pools_[backend.pool()].plan;
  if (session == nullptr || (!pool.fails_over && pool.shards.empty()))
    return end_request(backend, pending, end);
  count_end(backend, pending, end);
  ++pools_[backend.pool()].counters.own_errors;
  output_.tracer().on_request(*session, *joins_.slot_of(pending), backend.number(),
                              pending.arrival);
  std::string reply;
  if (end != RequestEnd::kNotExecuted) {
    dialects_.of(*session).append_end(reply, backend, pending, end);
  } else {
    reply = pending.runs_script && !pool.shards.empty() ? kScriptNotRepeated : kCommandNotRepeated;
  }
  held_.answer(pending, reply);
}

void LinkCloser::cancel_partial_reply(Link& link) {
  if (!link.partly_delivered() || link.pendings().empty()) return;
  const Pending& front = link.pendings().front();
  if (front.kind == PendingKind::kClient) output_.take_back(front.owner, front.slot);
}

void LinkCloser::end_requests(Link& link, LinkLoss loss, bool may_retry,
                              std::vector<Pending>& again, base::ByteChain& bytes) {
  auto& pendings = link.pendings();
  const auto& requests = link.requests();
  Backend& backend = backends_.of(link);
  backend.counters.in_flight -= pendings.size();

  // A read is not retried if a later write of its session was sent: the read could see that write.
  ++loss_number_;
  for (uint32_t i = pendings.size(); i-- > 0;) {
    Pending& pending = pendings[i];
    Session* session = joins_.session_of(pending);
    if (session == nullptr) continue;
    const bool sent = pending.end <= requests.sent();
    if (sent && pending.is_write) session->loss_number = loss_number_;
    if (sent && session->loss_number == loss_number_) pending.is_retry = true;
  }

  cancel_partial_reply(link);

  const bool is_of_replica = link.redis.follows_redirects && backends_.is_replica(backend);
  const bool was_misdirected = link.redis.is_at_former_address && link.state() < LinkState::kReady;
  const bool moves = backends_.is_outdated(link) || was_misdirected ||
                     (primaries_.is_in_shard(backend) && (may_retry || waits_for_primary(backend)));
  const OldestTurn oldest_turn = oldest_turn_of(link, loss);
  uint64_t begin = link.front_begin();
  for (uint32_t i = 0, marker = 0; i < pendings.size(); ++i) {
    const Pending& pending = pendings[i];
    begin = link.sync.skip(begin, marker);
    const uint64_t first = std::exchange(begin, std::min(pending.end, requests.end()));
    if (pending.kind == PendingKind::kDiscard) continue;
    const bool sent = pending.end <= requests.sent();
    const bool has_foreign_bytes = i == 0 && link.was_answered_early();
    const bool kept = first >= requests.kept() && !pending.is_upload && !has_foreign_bytes;
    // A blocking read may outlast several primaries.
    const bool is_first = !pending.is_retry || (moves && pending.is_blocking);
    const bool is_wanted = !pending.is_write && is_first && joins_.session_of(pending) != nullptr;
    // A client that was closed for an earlier loss may have reconnected and repeated the command.
    const bool is_abandoned = !sent && joins_.is_abandoned(pending);
    const bool repeatable = kept && joins_.is_command(pending) && !pending.is_timed_out &&
                            !is_abandoned && (!sent || is_wanted);
    const RequestEnd end =
        sent && pending.is_write ? RequestEnd::kUnknown : RequestEnd::kNotExecuted;
    if (is_suspect(link, i, oldest_turn)) {
      end_suspect(backend, pending, end);
    } else if (moves && HeldRequests::is_bound(link, pending)) {
      if (end == RequestEnd::kUnknown || !held_.substitute_reply(pending))
        end_request(backend, pending, end);
    } else if (moves && repeatable) {
      Pending held = pending;
      if (sent && held.is_blocking) held.opcode = 0;  // the time on the server was no hold
      held_.hold_for_primary(link, held, first);
    } else if (may_retry && repeatable && is_of_replica) {
      held_.hold_for_primary(link, pending, first);
    } else if (may_retry && repeatable) {
      requests.copy_range(chunks_, first, begin, bytes);
      again.push_back(pending);
      again.back().end = begin - first;  // the length, until requeue() sets the new end
      if (sent) {
        again.back().is_retry = true;
        ++backend.counters.retried;
      }
    } else {
      end_request(backend, pending, end);
    }
  }
}

void LinkCloser::requeue(Link& link, const std::vector<Pending>& again, base::ByteChain& bytes) {
  for (Pending pending : again) {
    if (link.speaks_resp()) requests_.select_database(link, pending.detail);
    const SyncScope checked(sync_markers_, link, pending.needs_sync);
    base::ByteChain one;
    const size_t length = static_cast<size_t>(pending.end);
    bytes.append_range_to(chunks_, 0, length, one);
    bytes.consume(chunks_, length);
    link.requests().append(chunks_, one);
    requests_.expect(link, pending);
  }
}

void LinkCloser::lose_lent(Session& session, Link& lent) {
  if (session.uploads_to(lent)) {
    session.large->link = nullptr;
    session.large->sink = session::LargeInput::Sink::kNowhere;
  }
  if (&lent == session.pin) {
    session.set_pin(nullptr);
    if (std::exchange(session.holds_pin, false)) dialects_.of(session).on_pin_lost(session);
  } else if (&lent == session.side) {
    session.set_side(nullptr);
  }
  receivers_.notify(&Receiver::on_link_lost, session, lent);
  if (session.wait != Wait::kNone && !session.dead) clients_.resume_if_possible(session);
}

bool LinkCloser::waits_for_primary(const Backend& backend) {
  return primaries_.has_failover_target(backend) || primaries_.waits_after_failure(backend);
}

void LinkCloser::refuse_waiters(Backend& backend) {
  for (link::DeferredAsk& ask : std::exchange(backend.waiters.deferred, {})) {
    if (Session* session = clients_.find_live(ask.pending.owner)) --session->deferred;
    if (waits_for_primary(backend) || backend.available()) {
      held_.hold_unexecuted(backend, ask.pending, std::move(ask.bytes));
      continue;
    }
    ask.bytes.clear(chunks_);
    end_request(backend, ask.pending, RequestEnd::kNotExecuted);
  }
  for (const base::SlabId id : std::exchange(backend.waiters.for_side, {})) {
    Session* session = clients_.find(id);
    if (session != nullptr && session->wait == Wait::kSideLink) clients_.resume(*session);
  }
}

}  // namespace quorate::relay
