#include "proxy/drill/record/io/recorder.h"

#include <algorithm>
#include <string>
#include <utility>

#include "proxy/common/clock.h"

namespace quorate::drill {

namespace {

/// The timeline may get an event this long after its time.
constexpr int64_t kLateEventMs = 10'000;
/// The events of the recovery still count this long after the drill's end.
constexpr int64_t kAfterDrillMs = 60'000;

uint64_t growth(uint64_t now, uint64_t before) { return now - std::min(now, before); }

CommandCounts tally_between(const relay::RecordedTraffic& before,
                            const relay::RecordedTraffic& now) {
  CommandCounts counts{.commands = growth(now.commands, before.commands),
                       .errors = growth(now.errors(), before.errors()),
                       .unknown = growth(now.unknown(), before.unknown()),
                       .longest_us = std::max(now.longest_us, now.waiting_us),
                       .latencies = {}};
  using Scale = link::FineScale;
  for (size_t i = 0; i <= Scale::kBounds; ++i) {
    const uint64_t count = growth(now.latency.buckets[i], before.latency.buckets[i]);
    if (count == 0) continue;
    const uint64_t bounds_us = (i == 0 ? 0 : Scale::bound_us(i - 1)) + Scale::bound_us(i);
    counts.latencies[latency_step(static_cast<double>(bounds_us) / 2)] += count;
  }
  return counts;
}

std::map<std::string, uint64_t> failovers_before(const cluster::ClusterMap& map, int64_t time_ms) {
  const auto second = static_cast<uint64_t>(std::max<int64_t>(time_ms, 0) / 1000);
  std::map<std::string, uint64_t> last;
  for (const auto& [serial, pool] : map.pools) {
    for (const cluster::Loss& loss : pool.losses.records) {
      const uint64_t noted = loss.findings.unix_seconds;
      if (noted != 0 && noted < second) last[pool.spec.name] = loss.number;
    }
  }
  return last;
}

}  // namespace

Recorder::Recorder(uv_loop_t* loop, const control::Topology& topology,
                   const control::Timeline& timeline, const control::FaultTracker& faults,
                   control::WorkerQueries& queries)
    : topology_(topology), timeline_(timeline), faults_(faults), queries_(queries), timer_(loop) {}

void Recorder::update(const std::optional<control::RunningDrill>& running) {
  if (!running) {
    if (!std::exchange(is_running_, false)) return;
    timer_.stop();
    return sample([] {});
  }
  if (is_running_ && running->number == drill()) return;
  is_running_ = true;
  if (running->number != drill()) {
    sampled_ms_ = faults_.cluster_ms();
    events_from_ms_ = running->began_ms;
    observations_ = {.drill = running->number, .reporters = {{faults_.self().name, sampled_ms_}}};
    counted_.clear();
    fault_began_.reset();
    earlier_failovers_ = failovers_before(topology_.map(), running->began_ms);
  }
  sample([] {});
  set_timer();
}

/// All proxies sample at the same moments of the cluster's time.
void Recorder::set_timer() {
  constexpr int64_t kSoonestMs = kSampleMs / 10;  // the timer may fire a little early
  const int64_t wait_ms = kSampleMs - (faults_.cluster_ms() + kSoonestMs) % kSampleMs + kSoonestMs;
  timer_.start(std::chrono::milliseconds(wait_ms), [this] {
    // A worker that hangs gets no further questions from the timer.
    sample([this] {
      if (is_running_) set_timer();
    });
  });
}

void Recorder::sample(std::function<void()> then) {
  for (const control::ActiveFault& active : faults_.active().all()) {
    if (!active.fault.changes_answers() || fault_began_ >= active.began) continue;
    fault_began_ = active.began;
    named_.clear();
  }
  if (fault_began_) {
    queries_.gather_counters([this](const auto& reports) { take_evidence(reports); });
  }
  queries_.gather_recorded(
      drill(), [this, number = drill(), then = std::move(then)](relay::RecordedPools pools) {
        if (number == drill()) take(std::move(pools));
        then();
      });
}

void Recorder::take(relay::RecordedPools pools) {
  const int64_t now_ms = faults_.cluster_ms();
  const int64_t middle_ms = (std::exchange(sampled_ms_, now_ms) + now_ms) / 2;
  const int64_t begin_ms = middle_ms - middle_ms % kSampleMs;
  const auto& plans = topology_.plan().pools;
  for (auto& [id, now] : pools) {
    if (id >= plans.size() || plans[id] == nullptr) continue;
    relay::RecordedTraffic& before = counted_[id];
    if (now.commands < before.commands) before = {};  // a stalled process counts anew
    CommandCounts counts = tally_between(before, now);
    if (counts == CommandCounts{}) continue;
    TrafficRecord& traffic = observations_.pools[plans[id]->name];
    traffic.add_sample({begin_ms, begin_ms + kSampleMs, std::move(counts)});
    for (size_t kind = 0; kind < now.failures.size(); ++kind) {
      if (link::is_unknown(static_cast<link::Failure>(kind))) continue;
      traffic.add_errors(std::string(link::kFailureNames[kind]),
                         growth(now.failures[kind], before.failures[kind]));
    }
    traffic.worst.clear();
    for (const relay::AffectedClient& client : now.clients) {
      traffic.add_client({faults_.self().name, client.address, client.name, client.waited,
                          client.errors, client.unknown, client.longest_us});
    }
    before = std::move(now);
  }
  if (now_ms - events_from_ms_ > 2 * kLateEventMs) {
    add_events(observations_, now_ms - kLateEventMs);
    events_from_ms_ = now_ms - kLateEventMs;
  }
  observations_.shorten();
}

void Recorder::take_evidence(const std::vector<relay::WorkerReport>& reports) {
  std::map<cluster::BackendSerial, const quorum::ServerDamage*> earliest;
  for (const relay::WorkerReport& report : reports) {
    for (const relay::WorkerReport::Pool& pool : report.pools) {
      for (const quorum::ServerDamage& damage : pool.alarms.damage) {
        if (!damage.is_of_drill() || damage.found_at < fault_began_.value_or(base::kNever))
          continue;
        const quorum::ServerDamage*& first = earliest[damage.backend];
        if (first == nullptr || damage.found_at < first->found_at) first = &damage;
      }
    }
  }
  const cluster::ClusterMap& map = topology_.map();
  for (const auto& [serial, damage] : earliest) {
    const auto backend = map.backends.find(serial);
    if (backend == map.backends.end() || !named_.insert(serial).second) continue;
    const auto pool = map.pools.find(backend->second.pool);
    if (pool == map.pools.end()) continue;
    const std::string& address = backend->second.spec.address;
    const int64_t time_ms = faults_.cluster_ms() - (common::monotonic_now() - damage->found_at) /
                                                       std::chrono::milliseconds(1);
    observations_.add_event({.kind = kNamedEvent,
                             .pool = pool->second.spec.name,
                             .backend = address,
                             .text = address + " is named as faulty: " + std::string(damage->what),
                             .seen = {{faults_.self().name, time_ms}},
                             .last_ms = time_ms});
  }
}

void Recorder::add_events(Observations& observations, int64_t until_ms) const {
  const auto from_ms = static_cast<uint64_t>(std::max<int64_t>(events_from_ms_, 1));
  if (timeline_.forgotten_until_ms() >= from_ms) observations.lacks_events = true;
  const std::string self = faults_.self().name;
  for (control::TimelineEvent& event : timeline_.since(from_ms)) {
    const auto time_ms = static_cast<int64_t>(event.time_ms);
    if (time_ms >= until_ms) break;
    if (event.kind == control::EventKind::kOperatorChange) continue;  // no effect of a fault
    const auto earlier = earlier_failovers_.find(event.pool);
    if (event.kind == control::EventKind::kWritesLost && earlier != earlier_failovers_.end() &&
        event.number <= earlier->second) {
      continue;
    }
    ObservedEvent seen{.kind = control::to_string(event.kind),
                       .pool = std::move(event.pool),
                       .backend = std::move(event.backend),
                       .member = std::move(event.member),
                       .epoch = event.epoch,
                       .text = std::move(event.text),
                       .seen = {{self, time_ms}},
                       .last_ms = time_ms,
                       .failover = event.number,
                       .count = event.count,
                       .is_exact = event.is_exact,
                       .keys = std::move(event.keys),
                       .file = std::move(event.file)};
    // Only an event about a loss can be the same as an earlier event of this proxy.
    if (seen.failover != 0) {
      observations.add_event(std::move(seen));
    } else {
      observations.events.push_back(std::move(seen));
    }
  }
}

void Recorder::get_observations(bool is_brief, std::function<void(Observations)> answer) {
  auto tell = [this, is_brief, answer = std::move(answer)] {
    if (is_brief) return answer(observations_.brief());
    Observations observations = observations_;
    add_events(observations, sampled_ms_ + kAfterDrillMs);
    observations.shorten();
    answer(std::move(observations));
  };
  if (is_running_) return sample(std::move(tell));
  tell();
}

void Recorder::close() {
  is_running_ = false;
  timer_.close();
}

}  // namespace quorate::drill
