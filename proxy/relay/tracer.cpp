#include "proxy/relay/tracer.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <utility>

namespace quorate::relay {

using session::CommandTrace;
using session::CommandTraces;

namespace {

constexpr size_t kSpareTraces = 2 * limits::kMiB / sizeof(CommandTrace);
/// For each worker and pool. Under overload every command is slow, and the log must not add to it.
constexpr uint32_t kSlowCommandsPerSecond = 1000;

/// Returns nullptr if `slot` has no command, or if its command has ended.
CommandTrace* find_trace(const Session& session, uint32_t slot) {
  if (session.traces.ring == nullptr) return nullptr;
  CommandTrace& trace = session.traces.at(slot);
  const bool is_valid = trace.client_id == session.client_id && trace.slot == slot;
  return is_valid && !trace.has_ended ? &trace : nullptr;
}

bool is_blocked_in(const Session& session, uint32_t slot) {
  return session.wait == Wait::kBlocked && slot + 1 == session.slots.next();
}

bool may_encrypt(const ServingPlan& plan, const PoolPlan& pool) {
  const auto encrypts = [](const PoolPlan& one) {
    return one.policies.has(cluster::Feature::kEncrypt) || !one.unencrypted_prefixes.empty();
  };
  return encrypts(pool) || std::ranges::any_of(pool.prefixes, [&](const PrefixPlan& rule) {
           const PoolPlan* target = plan.pool_named(rule.pool);
           return target != nullptr && encrypts(*target);
         });
}

}  // namespace

// --- the rings ---

[[gnu::always_inline]] inline Tracer::Ring Tracer::take_ring(uint8_t order) {
  std::vector<Ring>& spare = spare_rings_[order];
  if (spare.empty()) [[unlikely]]
    return std::make_unique<CommandTrace[]>(size_t{1} << order);
  Ring ring = std::move(spare.back());
  spare.pop_back();
  spare_traces_ -= size_t{1} << order;
  return ring;
}

[[gnu::always_inline]] inline void Tracer::keep_ring(Ring ring, uint8_t order) {
  spare_rings_[order].push_back(std::move(ring));
  spare_traces_ += size_t{1} << order;
  // The largest rings go first, because their allocation is shared by the most commands.
  for (size_t largest = spare_rings_.size() - 1; spare_traces_ > kSpareTraces;) {
    while (spare_rings_[largest].empty()) --largest;
    spare_rings_[largest].pop_back();
    spare_traces_ -= size_t{1} << largest;
  }
}

void Tracer::make_room(Session& session) {
  CommandTraces& traces = session.traces;
  if (traces.ring == nullptr) {
    traces.ring = take_ring(traces.order);
    traces.capacity = 1U << traces.order;
    traces.first_slot = session.slots.head();
  }
  if (session.slots.in_flight() >= traces.capacity) grow(session);
}

[[gnu::noinline]] void Tracer::grow(Session& session) {
  CommandTraces& traces = session.traces;
  const auto order = static_cast<uint8_t>(std::bit_width(session.slots.in_flight()));
  const uint32_t capacity = 1U << order;
  Ring ring = take_ring(order);
  for (uint32_t slot = session.slots.head(); slot != session.slots.next() + 1; ++slot) {
    ring[slot & (capacity - 1)] = traces.at(slot);
  }
  keep_ring(std::exchange(traces.ring, std::move(ring)), std::exchange(traces.order, order));
  traces.capacity = capacity;
}

void Tracer::take_back(Session& session) {
  CommandTraces& traces = session.traces;
  if (traces.ring == nullptr) return;
  keep_ring(std::move(traces.ring), traces.order);
  if (traces.order != 0 && session.slots.next() - traces.first_slot <= traces.capacity / 2)
    --traces.order;
  traces.capacity = 0;
}

void Tracer::take_back_if_idle(Session& session) {
  if (session.slots.in_flight() == 0 && session.large == nullptr && !session.timing.is_held)
    take_back(session);
}

// --- commands ---

CommandTrace& Tracer::begin(Session& session, uint32_t slot, base::Instant arrival,
                            base::Instant sent) {
  if (session.slots.in_flight() >= session.traces.capacity) make_room(session);
  CommandTrace& trace = session.traces.at(slot);
  trace.client_id = session.client_id;
  trace.slot = slot;
  trace.arrival = arrival;
  trace.sent = sent;
  trace.failure.reset();
  trace.has_backend = trace.awaited_acks = trace.has_ended = false;
  trace.size = trace.key.size = 0;
  return trace;
}

void Tracer::on_command(Session& session, std::string_view command) {
  CommandTrace& trace = begin(session, session.slots.next(), session.timing.since, turn_.now());
  trace.size = static_cast<uint8_t>(command.copy(trace.bytes.data(), trace.bytes.size()));
}

void Tracer::note_key(Session& session, std::string_view key) {
  if (CommandTrace* trace = find_trace(session, session.slots.next())) trace->key.assign(key);
}

const CommandTrace* Tracer::trace_of(const Session& session, uint32_t slot) {
  return find_trace(session, slot);
}

void Tracer::restart(Session& session, uint32_t slot) {
  if (CommandTrace* trace = find_trace(session, slot)) {
    trace->arrival = session.timing.since;
    trace->sent = turn_.now();
  }
}

void Tracer::after_resuming(Session& session, uint32_t first) {
  if (session.large == nullptr && !session.timing.is_held) skip_next(session);
  if (session.timing.since == turn_.now()) return;
  // A link knows only when these commands were sent.
  for (uint32_t slot = first; slot != session.slots.next(); ++slot) {
    if (session.slots.is_open(slot) && find_trace(session, slot) == nullptr)
      begin(session, slot, session.timing.since, turn_.now());
  }
}

void Tracer::on_upload(Session& session) {
  using Sink = session::LargeInput::Sink;
  const Sink sink = session.large->sink;
  if (sink == Sink::kNowhere) return;
  restart(session, session.slots.next() - (sink == Sink::kLink ? 1 : 0));
}

void Tracer::skip_next(Session& session) {
  if (CommandTrace* trace = find_trace(session, session.slots.next())) trace->has_ended = true;
}

// --- plain commands ---

CommandTrace* Tracer::prepare_recovery(Session& session, const link::Pending& pending,
                                       size_t size) {
  if (pending.kind != link::PendingKind::kClient || pending.is_blocking ||
      !session.slots.is_open(pending.slot)) {
    return nullptr;
  }
  CommandTrace* trace = find_trace(session, pending.slot);
  if (trace == nullptr) trace = &begin(session, pending.slot, pending.arrival, pending.arrival);
  if (trace->size != 0 || size == 0) return nullptr;
  trace->size = static_cast<uint8_t>(std::min(size, CommandTrace::kBytes));
  return trace;
}

void Tracer::recover(Session& session, const link::Pending& pending, const base::ByteChain& bytes,
                     size_t offset, size_t size) {
  if (CommandTrace* trace = prepare_recovery(session, pending, size))
    bytes.copy_out(offset, trace->size, trace->bytes.data());
}

void Tracer::recover_at(Session& session, link::Link& link, const link::Pending& pending,
                        uint64_t offset) {
  const link::RequestQueue& queue = link.requests();
  const bool is_kept = offset >= std::max(queue.kept(), link.redis.whole_from) &&
                       offset < pending.end && pending.end <= queue.end() &&
                       !link.was_answered_early();
  if (CommandTrace* trace = prepare_recovery(session, pending, is_kept ? pending.end - offset : 0))
    queue.copy_out(offset, trace->size, trace->bytes.data());
  if (pending.kind == link::PendingKind::kClient)
    note_request(session, pending.slot, link.backend(), pending.arrival);
}

void Tracer::recover_front(Session& session, link::Link& link) {
  recover_at(session, link, link.pendings().front(), link.front_begin());
}

void Tracer::recover_all(link::Link& link, const std::function<Session*(base::SlabId)>& find) {
  uint64_t offset = link.front_begin();
  for (uint32_t i = 0, marker = 0; i < link.pendings().size(); ++i) {
    const link::Pending& pending = link.pendings()[i];
    offset = link.sync.skip(offset, marker);
    Session* session = pending.kind == link::PendingKind::kClient ? find(pending.owner) : nullptr;
    if (session != nullptr) recover_at(*session, link, pending, offset);
    offset = pending.end;
  }
}

void Tracer::recover_session(Session& session) {
  // The search counts for the rate, because thousands of clients may leave at once.
  constexpr uint32_t kRequestsWorthAnEntry = 1024;
  Rate& rate = rate_of(session.listener_pool);
  const auto find = [&session](base::SlabId id) { return id == session.id ? &session : nullptr; };
  backends_.for_each([&](link::Backend& backend) {
    if (rate.count >= kSlowCommandsPerSecond || backend.counters.in_flight == 0) return;
    if (backend.pool() != session.listener_pool && !session.routes_keys) return;
    backend.for_each_link([&](link::Link& link) {
      rate.count += link.pendings().size() / kRequestsWorthAnEntry;
      if (!link.pendings().empty()) recover_all(link, find);
    });
  });
}

bool Tracer::may_be_logged(Session& session, const link::Pending& pending) {
  if (pending.kind != link::PendingKind::kClient || find_trace(session, pending.slot) != nullptr)
    return true;
  if (pending.is_blocking) return false;
  if (session.slots.is_head(pending.slot)) set_due(session, pending.arrival);
  return admits(session.listener_pool, turn_.now() - pending.arrival);
}

// --- replies ---

void Tracer::note_request(Session& session, uint32_t slot, cluster::BackendId backend,
                          base::Instant sent) {
  CommandTrace* trace = find_trace(session, slot);
  if (trace == nullptr || is_blocked_in(session, slot)) return;
  if (backend != trace->backend || sent > trace->answered) trace->awaited_acks = false;
  trace->has_backend = true;
  trace->backend = backend;
  trace->sent = std::min(std::max(sent, trace->sent), turn_.now());
}

void Tracer::on_awaited_acks(Session& session, uint32_t slot, cluster::BackendId backend,
                             base::Instant sent, base::Instant answered) {
  CommandTrace* trace = find_trace(session, slot);
  if (trace == nullptr) return;
  note_request(session, slot, backend, sent);
  trace->awaited_acks = true;
  trace->answered = std::max(answered, trace->sent);
}

void Tracer::on_failure(Session& session, uint32_t slot, link::Failure failure) {
  if (CommandTrace* trace = find_trace(session, slot)) trace->failure = failure;
}

void Tracer::on_closing(Session& session) {
  const session::ReplySlots& slots = session.slots;
  if (is_due(session) && slots.in_flight() != 0 && !is_blocked_in(session, slots.head()))
    recover_session(session);
  for (uint32_t slot = slots.head(); is_due(session) && slot != slots.next(); ++slot) {
    if (slots.whole_reply_start(slot)) continue;
    on_failure(session, slot, link::Failure::kUnknownClosed);
    end(session, slot);
  }
  CommandTrace* held = session.timing.is_held ? find_trace(session, slots.next()) : nullptr;
  if (held != nullptr) {
    held->sent = turn_.now();
    held->failure = link::Failure::kUnknownClosed;
    end(session, slots.next());
  }
  take_back(session);
}

// --- slow commands ---

void Tracer::end(Session& session, uint32_t slot) {
  CommandTrace* trace = find_trace(session, slot);
  if (trace == nullptr) return;
  trace->has_ended = true;
  if (session.slots.is_head(slot)) set_due(session, trace->arrival);
  const base::Instant ended = is_blocked_in(session, slot) ? trace->sent : turn_.now();
  if (!session.is_canary && admits(session.listener_pool, ended - trace->arrival))
    add_entry(session, *trace, ended);
}

bool Tracer::admits(cluster::PoolId pool, base::Duration duration) {
  const base::Duration threshold = log_.threshold(pool);
  if (duration < threshold) return false;
  if (threshold == base::Duration::zero()) return true;
  const Rate& rate = rate_of(pool);
  return rate.count < kSlowCommandsPerSecond || duration >= 2 * rate.longest;
}

Tracer::Rate& Tracer::rate_of(cluster::PoolId pool) {
  if (pool >= rates_.size()) rates_.resize(size_t{pool} + 1);
  Rate& rate = rates_[pool];
  if (turn_.now() >= rate.until) rate = {.until = turn_.now() + std::chrono::seconds(1)};
  return rate;
}

void Tracer::add_entry(const Session& session, const CommandTrace& trace, base::Instant ended) {
  CommandText text = dialects_.of(session).text_of({trace.bytes.data(), trace.size});
  if (text.is_meant_to_wait) ended = trace.sent;
  if (ended - trace.arrival < log_.threshold(session.listener_pool)) return;
  Rate& rate = rate_of(session.listener_pool);
  ++rate.count;
  rate.longest = std::max(rate.longest, ended - trace.arrival);
  // A word that no server knows may be a password.
  if (!text.is_known && (!trace.has_backend || trace.failure == link::Failure::kClientError))
    text.name = {"other"};
  if (may_encrypt(pools_.plan(), *pools_[session.listener_pool].plan)) {
    const bool begins_with_key = !text.arguments.empty() && text.arguments.front() == text.key;
    text.arguments.resize(begins_with_key ? 1 : 0);
  }
  const base::Instant answered = trace.awaited_acks ? std::min(trace.answered, ended) : ended;
  const auto whole_us = [](base::Duration time) {
    return std::chrono::ceil<std::chrono::microseconds>(time);
  };
  SlowCommand entry{.time = turn_.wall_time(),
                    .queue = whole_us(trace.sent - trace.arrival),
                    .server = whole_us(answered - trace.sent),
                    .replica_ack = whole_us(ended - answered),
                    .text = std::move(text),
                    .failure = trace.failure,
                    .client_address = session.peer.text(session.local_address()),
                    .user = "default"};
  if (trace.has_backend) entry.backend = backends_.plan_of(trace.backend).label;
  if (session.details != nullptr) {
    entry.client_name = session.details->name.substr(0, CommandTrace::kBytes);
    entry.user = session.details->user;
  }
  const uint32_t until_login = session.traces.login_slot - trace.slot;
  if (until_login != 0 && until_login <= session.slots.next() - trace.slot) entry.user.clear();
  log_.add(session.listener_pool, std::move(entry));
}

}  // namespace quorate::relay
