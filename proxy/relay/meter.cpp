#include "proxy/relay/meter.h"

#include <algorithm>

#include "backends/link/refusals.h"
#include "consensus/base/text.h"
#include "proxy/relay/tracer.h"

namespace quorate::relay {

using link::CommandClass;
using link::Failure;
using session::Stopwatch;
using session::Stopwatches;

namespace {

/// Slot numbers wrap around.
bool is_before(uint32_t slot, uint32_t other) { return static_cast<int32_t>(slot - other) < 0; }

/// Returns nullptr if the command in `slot` has no stopwatch.
Stopwatch* find_stopwatch(const Session& session, uint32_t slot) {
  Stopwatches* all = session.timing.stopwatches.get();
  if (all == nullptr) return nullptr;
  uint32_t low = 0;
  uint32_t high = all->size();
  while (low < high) {
    const uint32_t middle = low + (high - low) / 2;
    if (is_before((*all)[middle].slot, slot)) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low < all->size() && (*all)[low].slot == slot ? &(*all)[low] : nullptr;
}

/// Returns the arrival of the command in `slot`. Without a stopwatch the result may be too late,
/// but only if the client has sent newer commands before it had its replies.
base::Instant arrival_of(const Session& session, uint32_t slot) {
  if (const Stopwatch* stopwatch = find_stopwatch(session, slot)) return stopwatch->since;
  const session::Timing& timing = session.timing;
  const bool is_older = timing.older_slot - slot < session.slots.next() - slot;
  return is_older ? std::min(timing.older_since, timing.since) : timing.since;
}

}  // namespace

// --- commands ---

void Meter::on_overlap(Session& session) {
  session::Timing& timing = session.timing;
  if (!session.slots.is_open(timing.older_slot)) {
    timing.older_slot = session.slots.next() - 1;
    timing.older_since = timing.since;
  }
  timing.since = turn_.now();
}

void Meter::on_wait(Session& session, Wait wait) {
  // The client itself has caused the other waits.
  session.timing.is_held = wait != Wait::kNone && wait != Wait::kPipeline &&
                           wait != Wait::kOutput && wait != Wait::kLogin && wait != Wait::kBlocked;
}

void Meter::on_resumed(Session& session) {
  if (!std::exchange(session.timing.is_held, false)) on_arrival(session);
  set_due(session);
}

Consumed Meter::step(Session& session, const char* begin, const char* end) {
  Sampler& sampler = pools_[session.listener_pool].sampler;
  const uint16_t weight = sampler.choose(turn_.now(), random_, recorder_.is_on(turn_.now()));
  const uint32_t slot = session.slots.next();
  // The stopwatch comes first, because the proxy may answer the command within step().
  Stopwatches& stopwatches = stopwatches_of(session);
  if (stopwatches.empty() || stopwatches.back().slot != slot) stopwatches.push_blank() = {};
  Stopwatch& started = stopwatches.back();
  started = {
      .since = session.timing.since, .sample = started.sample, .slot = slot, .weight = weight};
  if (open_samples_.find(started.sample) != nullptr) open_samples_.erase(started.sample);
  if (weight != 0 && open_samples_.size() < kMaxSamples) {
    OpenSample& sample = open_samples_.emplace();
    sample.weight = weight;
    started.sample = sample.id;
  }
  set_due(session);

  const Consumed used = dialects_.of(session).step(session, begin, end);

  const bool opens_slot_later = session.large != nullptr && !session.large->has_reply();
  if (used.bytes != 0 && (session.slots.next() != slot || opens_slot_later)) {
    describe(session, started);
    if (Sample* sample = open_samples_.find(started.sample)) sample->request_bytes = used.bytes;
  } else {
    if (open_samples_.find(started.sample) != nullptr) open_samples_.erase(started.sample);
    stopwatches.pop_back();
    sampler.put_back(weight);
  }
  stop_before(session, session.slots.head());
  return used;
}

void Meter::describe(Session& session, Stopwatch& stopwatch) {
  Sample* sample = open_samples_.find(stopwatch.sample);
  const CommandFacts facts =
      dialects_.of(session).describe(session, sample != nullptr ? random_.next() : 0);
  stopwatch.command_class =
      session.wait == Wait::kBlocked ? CommandClass::kBlocking : facts.command_class;
  if (sample == nullptr) return;
  sample->name = facts.name;
  if (session.is_canary || facts.key.starts_with("~q:")) return;
  sample->key_count = facts.key_count;
  sample->set_key(facts.key);
  if (!facts.needs_nothing || facts.key_count == 0 || !session.is_application() ||
      session.transaction != nullptr) {
    return;
  }
  Workload& workload = pools_.of_key(session, facts.key).workload;
  workload.add_call(workload.rows_of({facts.name}), facts.key, sample->weight);
}

void Meter::on_upload(Session& session, size_t count) {
  if (session.timing.stopwatches == nullptr) return;
  const Stopwatch& last = session.timing.stopwatches->back();
  Sample* sample = open_samples_.find(last.sample);
  if (sample != nullptr && session.slots.next() - last.slot <= 1) sample->request_bytes += count;
  set_due(session);
}

// --- replies ---

void Meter::judge_error(Session& session, uint32_t slot, std::string_view reply,
                        bool is_from_script) {
  if (const auto failure = link::failure_of_reply(session.flavor, reply)) {
    count_error(session, slot, reply, *failure, is_from_script);
  }
}

[[gnu::noinline]] void Meter::count_error(Session& session, uint32_t slot, std::string_view reply,
                                          Failure failure, bool is_from_script) {
  if (is_from_script && link::is_fleet_failure(failure)) failure = Failure::kClientError;
  auto reason = std::exchange(expected_refusal_, std::nullopt);
  if (!reason && (failure == Failure::kClientError || failure == Failure::kClientDenied ||
                  failure == Failure::kClientExecabort || failure == Failure::kRefused)) {
    reason = is_from_script
                 ? link::refusal_of_guard(reply)
                 : link::refusal_in(reply, pools_[session.listener_pool].plan->limits.max_value);
  }
  const bool is_incompatible = reason && count_refusal(session, slot, *reason);
  count_failure(session, slot, is_incompatible ? Failure::kIncompatible : failure);
}

[[gnu::noinline]] void Meter::judge_elements(Session& session, uint32_t slot,
                                             std::string_view reply) {
  if (!reply.starts_with('*')) return;
  if (const auto reason = link::inner_refusal_in(reply)) count_refusal(session, slot, *reason);
}

bool Meter::count_refusal(Session& session, uint32_t slot, link::RefusalReason reason) {
  if (!session.is_application()) return false;
  session::Transaction* transaction =
      slot + 1 == session.slots.next() ? session.transaction.get() : nullptr;
  if (transaction != nullptr && transaction->open && std::exchange(transaction->has_refusal, true))
    return true;
  const session::CommandTrace* trace = Tracer::trace_of(session, slot);
  CommandText text{.name = {"other"}};
  if (trace != nullptr) text = dialects_.of(session).text_of({trace->bytes.data(), trace->size});
  if (trace != nullptr && trace->key.size != 0) text.key = trace->key.view();
  std::string command =
      base::lower(text.name[0] + (text.name.size() > 1 ? "|" + text.name[1] : ""));
  if (transaction != nullptr && text.key &&
      (reason == link::RefusalReason::kCrossShard || reason == link::RefusalReason::kCrossPool)) {
    command = "multi";  // as in the plans
  }
  // A refused probe ends its transaction, and that loses the other commands.
  if (transaction != nullptr && transaction->open && link::is_capability_probe(command, ""))
    command = "multi";
  if (command.ends_with("subscribe") && !text.arguments.empty()) text.key = text.arguments.front();
  // The remedy is a setting of the pool that has the key.
  PoolRuntime& pool = text.key && reason != link::RefusalReason::kCrossPool
                          ? pools_.of_key(session, *text.key)
                          : pools_[session.listener_pool];
  // A byzantine pool refuses any word, also a password that was typed in the wrong place.
  if (!text.is_known && pool.plan->distrusts_backends()) return false;
  ++pool.counters.refusals[static_cast<size_t>(reason)];
  pool.workload.add(pool.workload.begin_call(0), {command, 0, reason},
                    text.key ? pattern_of(*text.key) : KeyPatternView());
  return !link::is_capability_probe(command, text.key.value_or(""));
}

void Meter::count_failure(Session& session, uint32_t slot, Failure failure) {
  // `pool reencrypt` finds the hashes by this error.
  if (!session.is_raw || failure != Failure::kClientWrongtype)
    ++pools_[session.listener_pool].counters.failures[static_cast<size_t>(failure)];
  Tracer::on_failure(session, slot, failure);
  if (session.hooks != nullptr) session.hooks->report_failure(slot, failure);
  if (Stopwatch* stopwatch = find_stopwatch(session, slot)) {
    stopwatch->failure = failure;
  } else if (recorder_.is_on(turn_.now())) {  // the command is older than the drill
    recorder_.on_command(session, std::nullopt, failure);
  }
}

void Meter::on_refused_silently(Session& session) {
  link::PoolCounters& counters = pools_[session.listener_pool].counters;
  ++counters.commands;
  ++counters.failures[static_cast<size_t>(Failure::kUnavailable)];
  if (recorder_.is_on(turn_.now())) {
    recorder_.on_command(session, turn_.now() - session.timing.since, Failure::kUnavailable);
  }
}

void Meter::look_at_reply(Session& session, uint32_t slot, size_t count) {
  if (const Stopwatch* stopwatch = find_stopwatch(session, slot)) {
    if (Sample* sample = open_samples_.find(stopwatch->sample)) sample->reply_bytes += count;
  }
  if (session.slots.is_open(slot)) return;  // the reply is incomplete, or waits for an earlier one
  look_for_pause(session, slot);
  stop_before(session, session.slots.head());
}

void Meter::look_for_pause(Session& session, uint32_t slot) {
  const base::Duration waited = turn_.now() - arrival_of(session, slot);
  if (waited < kClientPause || turn_.now() < session.timing.last_pause + kClientPause) return;
  session.timing.last_pause = turn_.now();
  if (Stopwatch* stopwatch = find_stopwatch(session, slot)) {
    stopwatch->weight = 1;
    return;
  }
  const bool has_blocked = session.wait == Wait::kBlocked && slot + 1 == session.slots.next();
  record(session,
         has_blocked ? CommandClass::kBlocking : dialects_.of(session).guess_class(session, slot),
         waited, 1);
}

void Meter::stop_before(Session& session, uint32_t end) {
  Stopwatches* stopwatches = session.timing.stopwatches.get();
  while (stopwatches != nullptr && !stopwatches->empty()) {
    const Stopwatch& first = stopwatches->front();
    if (!first.command_class || !is_before(first.slot, end)) break;
    stop(session, first);
    stopwatches->pop_front();
  }
  set_due(session);
}

void Meter::stop(Session& session, const Stopwatch& stopwatch) {
  const base::Duration latency = turn_.now() - stopwatch.since;
  const CommandClass command_class = stopwatch.command_class.value_or(CommandClass::kOther);
  if (stopwatch.weight != 0) record(session, command_class, latency, stopwatch.weight);
  if (recorder_.is_on(turn_.now())) {
    const bool has_blocked = command_class == CommandClass::kBlocking;
    recorder_.on_command(session, has_blocked ? std::nullopt : std::optional(latency),
                         stopwatch.failure);
  }
  OpenSample* sample = open_samples_.find(stopwatch.sample);
  if (sample == nullptr) return;
  sample->pool = session.listener_pool;
  sample->command_class = command_class;
  sample->failure = stopwatch.failure;
  sample->latency = latency;
  if (samples_.size() < kMaxSamples) samples_.push_back(*sample);
  open_samples_.erase(sample->id);
}

void Meter::record(const Session& session, CommandClass command_class, base::Duration latency,
                   uint32_t weight) {
  link::PoolCounters& counters = pools_[session.listener_pool].counters;
  counters.latency_by_class[static_cast<size_t>(command_class)].record(latency, weight);
  if (command_class != CommandClass::kBlocking) counters.latency.record(latency, weight);
}

void Meter::on_closing(Session& session) {
  // A client that has left while it was blocked misses no reply.
  if (session.has_left && session.is_blocked()) return;
  for (uint32_t slot = session.slots.head(); slot != session.slots.next(); ++slot) {
    const auto reply = session.slots.whole_reply_start(slot);
    const bool is_settled =
        reply && (reply->empty() || link::code_of_reply(session.flavor, *reply));
    if (!is_settled) count_failure(session, slot, Failure::kUnknownClosed);
  }
  stop_before(session, session.slots.next());
}

void Meter::forget(Session& session) {
  // A client that gives up has waited, too.
  if (session.timing.is_held && recorder_.is_on(turn_.now())) {
    recorder_.on_command(session, turn_.now() - session.timing.since, std::nullopt);
  }
  const auto stopwatches = std::move(session.timing.stopwatches);
  for (; stopwatches != nullptr && !stopwatches->empty(); stopwatches->pop_front()) {
    stop(session, stopwatches->front());
  }
}

Stopwatches& Meter::stopwatches_of(Session& session) {
  auto& own = session.timing.stopwatches;
  if (own != nullptr) return *own;
  if (spare_queues_.empty()) return *(own = std::make_unique<Stopwatches>());
  own = std::move(spare_queues_.back());
  spare_queues_.pop_back();
  return *own;
}

void Meter::set_due(Session& session) {
  session::Timing& timing = session.timing;
  if (timing.stopwatches != nullptr && timing.stopwatches->empty()) {
    timing.stopwatches->trim(kSpareQueueLength);
    if (spare_queues_.size() < kSpareQueues) spare_queues_.push_back(std::move(timing.stopwatches));
    timing.stopwatches.reset();
  }
  timing.due =
      timing.stopwatches != nullptr
          ? base::Instant::min()
          : std::max(arrival_of(session, session.slots.head()), timing.last_pause) + kClientPause;
}

// --- for the control thread ---

std::vector<Sample> Meter::take_samples() {
  pools_.for_each([this](PoolRuntime& pool) { pool.sampler.on_time(turn_.now()); });
  return std::exchange(samples_, {});
}

Workloads Meter::take_workloads() {
  Workloads all;
  // This frees the rows of keys that are no longer used.
  const bool begins_anew = turn_.now() - workloads_since_ > std::chrono::hours(1);
  if (begins_anew) workloads_since_ = turn_.now();
  pools_.for_each([&](PoolRuntime& pool) {
    pool.workload.share_memory(pools_.plan().pools.size());
    Workload counts = pool.workload.take_counts();
    if (begins_anew) pool.workload.clear_rows();
    if (!counts.kinds().empty()) all.emplace(pool.plan->name, std::move(counts));
  });
  return all;
}

void Meter::watch(uint64_t drill) {
  recorder_.renew(drill, turn_.now());
  pools_.for_each([](PoolRuntime& pool) { pool.sampler.see_next(); });
}

void Meter::note_waiting(const Session& session) {
  if (session.dead || session.wait == Wait::kBlocked) return;
  if (session.slots.in_flight() == 0 && !session.timing.is_held) return;
  recorder_.on_waiting(session, turn_.now() - arrival_of(session, session.slots.head()));
}

}  // namespace quorate::relay
