#include "proxy/relay/clients/clients.h"

#include <algorithm>
#include <chrono>

#include "proxy/session/client_memory.h"

namespace quorate::relay {

using link::Link;

namespace {

/// The interval between checks of stalled clients, while there are any.
constexpr base::Duration kStallCheck = std::chrono::milliseconds(250);
/// The most reports for the log between two timer events. The metric counts all reports.
constexpr size_t kKeptLimitReports = 64;

/// Returns true if the session's wait may last until its client reads, or leaves.
bool waits_for_client(const Session& session) {
  if (session.wait == Wait::kBlocked || session.is_output_full()) return true;
  return session.wait == Wait::kTransfer && session.slots.in_flight() == 0 && session.has_unsent();
}

}  // namespace

Clients::~Clients() {
  sessions_.for_each([this](Session& session) { release_buffers(session); });
}

Session& Clients::open(cluster::PoolId pool_id, uint64_t client_id) {
  PoolRuntime& runtime = pools_[pool_id];
  const bool redis = runtime.plan->protocol == cluster::Protocol::kRedis;
  Session& session =
      sessions_.emplace(pool_id, redis ? link::Flavor::kResp2 : link::Flavor::kMemcachedText,
                        client_id, turn_.now(), runtime.counters);
  session.last_input = turn_.now();
  session.consistency = runtime.plan->consistency;
  session.routes_keys = runtime.plan->looks_at_keys();
  session.has_policies = runtime.plan->has_policies();
  session.pacing.limit_window(runtime.plan->limits.max_pipeline);
  if (session.is_quorum()) session.pacing.begin_carefully();
  dialects_.of(session).begin(session);
  ++runtime.counters.clients;
  ++runtime.counters.clients_accepted;
  return session;
}

void Clients::erase(Session& session) {
  count_blocked(session, false);
  meter_.forget(session);
  tracer_.on_closing(session);
  release_buffers(session);
  dialects_.of(session).forget(session);
  if (turn_.borrowed().session == &session) turn_.take_borrowed();
  sessions_.erase(session.id);
}

void Clients::release_buffers(Session& session) {
  session.slots.clear(chunks_);
  session.output.clear(chunks_);
  drop_backlog(session);
}

Session* Clients::take_scheduled() {
  while (!runnable_.empty()) {
    Session* session = sessions_.find(runnable_.back());
    runnable_.pop_back();
    if (session == nullptr) continue;
    session->runnable = false;
    return session;
  }
  return nullptr;
}

void Clients::resume(Session& session) {
  session.wait = Wait::kNone;
  schedule(session);
}

void Clients::resume_if_possible(Session& session) {
  bool ready = false;
  switch (session.wait) {
    case Wait::kAnswered: ready = session.slots.in_flight() == 0; break;
    case Wait::kPipeline: ready = session.slots.in_flight() <= session.pacing.window() / 2; break;
    case Wait::kOutput: ready = !session.is_output_full(); break;
    case Wait::kBlocked:
      ready = session.slots.in_flight() == 0;
      if (ready) count_blocked(session, false);
      break;
    case Wait::kNone:
    case Wait::kSideLink:
    case Wait::kBackend:
    case Wait::kPrimary:
    case Wait::kPaused:
    case Wait::kLogin:
    case Wait::kMemory:
    case Wait::kTransfer:
    case Wait::kQuestion: break;
  }
  if (ready) resume(session);
}

void Clients::on_room(base::SlabId id) {
  Session* session = sessions_.find(id);
  if (session != nullptr && session->wait == Wait::kBackend) resume(*session);
}

void Clients::on_answer(base::SlabId id) {
  Session* session = find_live(id);
  if (session != nullptr && session->wait == Wait::kQuestion) resume(*session);
}

void Clients::schedule(Session& session) {
  if (session.runnable) return;
  session.runnable = true;
  runnable_.push_back(session.id);
  turn_.set_ready_work(true);
}

void Clients::on_keys_moved(cluster::PoolId id) {
  sessions_.for_each([id](Session& session) {
    const bool may_use_pool = session.listener_pool == id || session.routes_keys;
    if (may_use_pool && session.slots.in_flight() != 0) session.keeps_order = true;
  });
}

void Clients::on_prefixes_changed(const PoolPlan& pool) {
  sessions_.for_each([&pool](Session& session) {
    if (session.listener_pool != pool.id) return;
    // A transaction ends in the pool where it began, even if the last rule is gone.
    session::Transaction* transaction = session.transaction.get();
    if (transaction != nullptr && !session.routes_keys) transaction->pool = pool.id;
    if (transaction != nullptr) transaction->needs_acks = true;
    session.routes_keys = session.routes_keys || pool.looks_at_keys();
    if (pool.protocol == cluster::Protocol::kRedis) session.restrict_commands();
  });
}

std::vector<Session*> Clients::on_drill_changed() {
  std::vector<Session*> canaries;
  sessions_.for_each([&](Session& session) {
    const PoolPlan& pool = *pools_[session.listener_pool].plan;
    if (pool.protocol == cluster::Protocol::kMemcached) session.routes_keys = pool.looks_at_keys();
    if (session.is_canary && !session.dead) canaries.push_back(&session);
  });
  return canaries;
}

void Clients::count_blocked(Session& session, bool is_blocked) {
  if (session.counts_as_blocked == is_blocked) return;
  session.counts_as_blocked = is_blocked;
  auto& blocked = pools_[session.listener_pool].counters.blocked;
  is_blocked ? ++blocked : --blocked;
  // A command may block without a deadline, and an observer must begin its heartbeats.
  if (is_blocked && pools_.plan().is_observer) turn_.wake_in(std::chrono::seconds(1));
  ++blocked_changes_;
}

void Clients::decide_on_reading(Session& session) {
  bool wants = session.wait == Wait::kNone;
  if (session.closing) {
    // The input is read and dropped, so that a client that is still writing gets to its replies.
    wants = !session.wants_close;
  } else if (session.wait == Wait::kPaused) {
    wants = session.backlog_bytes() <= limits::kOutputHighWater;
  } else if (!wants && waits_for_client(session)) {
    const bool is_near_bound =
        session.held_bytes() > pools_[session.listener_pool].plan->limits.max_client_output / 2;
    wants = !is_near_bound || session.backlog == nullptr || !session.pacing.pauses(turn_.now());
    if (!wants) {
      next_pause_check_ = std::min(next_pause_check_, turn_.now() + kStallCheck);
      turn_.wake_at(next_pause_check_);
    }
  }
  if (wants == session.wants_reading) return;
  session.wants_reading = wants;
  turn_.attend(session);
}

bool Clients::stalls(const Link& link) {
  if (!link.is_lent() || link.pendings().empty() || link.is_gated) return false;
  if (link.framer.in_large_reply() || !link.wants_reading) return !link.wants_reading;
  if (!link.pendings().front().is_upload || link.unsent() > 0) return false;
  const Session* session = find_live(link.owner);
  return session != nullptr && session->uploads_to(link);
}

void Clients::check_stalls_soon() { turn_.wake_at(turn_.now() + kStallCheck); }

void Clients::drop_backlog(Session& session) {
  if (session.backlog == nullptr) return;
  session.backlog->clear(chunks_);
  session.backlog.reset();
}

void Clients::report_limit(const Session& session, link::ClientLimit limit,
                           std::string_view effect) {
  PoolRuntime& runtime = pools_[session.listener_pool];
  const auto index = static_cast<size_t>(limit);
  ++runtime.counters.limits_reached[index];
  if (turn_.limit_reports.size() >= kKeptLimitReports) return;
  turn_.limit_reports.push_back({.pool = runtime.plan->name,
                                 .client = session.peer.text(session.local_address()),
                                 .limit = link::kClientLimitKeys[index],
                                 .effect = effect,
                                 .held_bytes = session::memory_of(session).total()});
  turn_.wake_at(turn_.now());
}

void Clients::kill(Session& session) {
  session.dead = true;
  session.wants_close = true;
  session.closing = true;
  session.wants_reading = false;
  meter_.on_closing(session);
  tracer_.on_closing(session);
  session.slots.clear(chunks_);
  // The output stays until the socket is closed, because a write may still use it.
  if (turn_.borrowed().session == &session) turn_.take_borrowed();
  turn_.attend(session);
}

void Clients::cut_off(Session& session) {
  if (session.dead) return;
  ++pools_[session.listener_pool].counters.clients_cut_off;
  if (session.held_bytes() + session.joined_bytes >
      pools_[session.listener_pool].plan->limits.max_client_output) {
    report_limit(session, link::ClientLimit::kMaxClientOutput,
                 "the client was closed: its buffered commands and replies were too large");
  }
  kill(session);
}

void Clients::break_off(Session& session) {
  if (session.dead) return;
  ++pools_[session.listener_pool].counters.clients_cut_off;
  end_unanswered(session);
}

bool Clients::hang_up(Session& session) {
  if (!pools_[session.listener_pool].plan->closes_on_failure) return false;
  session.closing = true;
  if (!session.dead) end_unanswered(session);
  return true;
}

void Clients::end_unanswered(Session& session) {
  copy_borrowed(session);
  session.dead = true;
  session.closing = true;
  decide_on_reading(session);
  if (session.has_lent) check_stalls_soon();
  meter_.on_closing(session);
  tracer_.on_closing(session);
  session.slots.clear(chunks_);
  turn_.attend(session);
}

void Clients::close_idle() {
  if (!pools_.any_has_idle_timeout()) return;
  if (turn_.now() < next_idle_sweep_ && next_idle_sweep_ != base::kNever) {
    turn_.wake_at(next_idle_sweep_);
    return;
  }
  // One sweep replaces a timer for each client. The timeout is up to an eighth late.
  base::Instant next = base::kNever;
  sessions_.for_each([&](Session& session) {
    const base::Duration timeout = pools_[session.listener_pool].plan->limits.client_idle_timeout;
    if (timeout == base::Duration::zero() || session.slots.in_flight() != 0) return;
    // A subscriber or monitor sends nothing, and is still not idle.
    if (session.is_subscribed() || session.monitor != nullptr) return;
    if (session.last_input + timeout <= turn_.now()) {
      session.closing = true;
      turn_.attend(session);
    }
    next = std::min(
        next, turn_.now() + std::max<base::Duration>(timeout / 8, std::chrono::milliseconds(10)));
  });
  next_idle_sweep_ = std::min(next, turn_.now() + std::chrono::seconds(1));
  turn_.wake_at(next_idle_sweep_);
}

void Clients::check_paused_readers() {
  if (turn_.now() < next_pause_check_) return turn_.wake_at(next_pause_check_);
  next_pause_check_ = base::kNever;
  sessions_.for_each([this](Session& session) {
    if (!session.wants_reading) decide_on_reading(session);
  });
}

void Clients::on_time() {
  close_idle();
  check_paused_readers();
}

void Clients::keep_rest(const BorrowedBytes& borrowed, size_t taken) {
  if (borrowed.link != nullptr) return turn_.queue_rest(borrowed, taken, chunks_);
  if (taken == borrowed.size) return;
  borrowed.session->output.append(chunks_, borrowed.bytes + taken, borrowed.size - taken);
  turn_.attend(*borrowed.session);
  decide_on_reading(*borrowed.session);
}

}  // namespace quorate::relay
