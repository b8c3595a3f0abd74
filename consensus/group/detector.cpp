#include "consensus/group/detector.h"

#include <algorithm>

#include "consensus/base/pacing.h"

namespace quorate::group {
namespace {

Duration milliseconds(uint32_t count) { return std::chrono::milliseconds(count); }

/// Keeps an idle voter at 1,000 probes a second.
constexpr Duration kTimePerSteadyProbe = std::chrono::milliseconds(1);
/// Keeps any voter at 2,500 probes a second. Probes that time out on a busy host cause more probes.
constexpr uint32_t kProbesPerBatch = 50;

}  // namespace

Duration Detector::steady_interval(const cluster::DetectionSpec& spec, size_t backends) {
  return base::paced(milliseconds(spec.interval_ms), backends, kTimePerSteadyProbe);
}

void Detector::follow(const cluster::ClusterMap& map, Instant now) {
  std::erase_if(watches_, [&](const auto& entry) {
    const auto& [serial, watch] = entry;
    const auto backend = map.backends.find(serial);
    if (backend != map.backends.end() && backend->second.state != cluster::BackendState::kRemoved &&
        backend->second.spec.address == watch.address) {
      return false;
    }
    under_way_.erase(watch.probe);
    expired_.erase(watch.expired);
    waiting_.erase({watch.next, serial});
    deadlines_.erase({watch.deadline, serial});
    return true;
  });
  for (const auto& [serial, backend] : map.backends) {
    if (backend.state == cluster::BackendState::kRemoved) continue;
    const auto [place, is_new] = watches_.try_emplace(serial);
    Watch& watch = place->second;
    watch.spec = map.pools.at(backend.pool).spec.detection;
    const Duration interval = milliseconds(watch.spec.interval_ms);
    const bool is_out = backend.state == cluster::BackendState::kJoining ||
                        backend.state == cluster::BackendState::kEjected;
    const bool has_changed = std::exchange(watch.is_out, is_out) != is_out;
    if (!is_new) {
      if (has_changed) bring_forward(serial, watch, watch.ordered + interval);
      continue;
    }
    watch.address = backend.spec.address;
    // A random start spreads the probes of different backends and voters over time.
    const auto spread = static_cast<uint64_t>(interval.count());
    watch.next = now + Duration(static_cast<int64_t>(random_.below(spread + 1)));
    watch.ordered = now - interval;
    waiting_.emplace(watch.next, serial);
  }
}

void Detector::rest() {
  watches_.clear();
  under_way_.clear();
  expired_.clear();
  waiting_.clear();
  deadlines_.clear();
}

void Detector::order(BackendSerial serial, Watch& watch, Instant now) {
  waiting_.erase({watch.next, serial});
  watch.probe = ++last_probe_;
  watch.ordered = now;
  watch.deadline = now + milliseconds(watch.spec.deadline_ms);
  watch.next = base::kNever;
  deadlines_.emplace(watch.deadline, serial);
  under_way_[watch.probe] = serial;
  orders_.push_back({watch.probe, serial, watch.deadline});
}

void Detector::on_result(const ProbeResult& result, Instant now) {
  const auto found = under_way_.find(result.probe);
  if (found == under_way_.end()) {  // the probe has timed out, or is obsolete
    // An undecided result is late only if this process was stalled: the backend has not failed.
    const auto late = expired_.find(result.probe);
    if (result.undecided && late != expired_.end()) watches_.at(late->second).failures = 0;
    return;
  }
  finish(found->second, watches_.at(found->second), result, now);
}

void Detector::finish(BackendSerial serial, Watch& watch, const ProbeResult& result, Instant now) {
  under_way_.erase(watch.probe);
  expired_.erase(watch.expired);
  deadlines_.erase({watch.deadline, serial});
  watch.probe = watch.expired = 0;
  count(watch, result, now);
  const bool is_steady = watch.is_out ? watch.failures > 0 : result.answered && !watch.is_unreached;
  const Duration interval = milliseconds(watch.spec.interval_ms);
  const Duration longer = steady_interval(watch.spec, watches_.size());
  const Instant due = is_steady && longer > interval ? base::end_of_batch(watch.ordered + longer)
                                                     : watch.ordered + interval;
  watch.next = std::max(std::min(watch.next, due), now);
  waiting_.emplace(watch.next, serial);
}

void Detector::count(Watch& watch, const ProbeResult& result, Instant now) {
  if (result.round_trip_time) watch.round_trip_time.add(*result.round_trip_time);
  watch.is_silent = !result.answered;
  if (result.undecided) {
    watch.failures = 0;
    return;
  }
  watch.probed = true;
  watch.seen = now;
  if (result.answered) {
    watch.failures = 0;
    watch.answers = std::min(watch.answers, UINT32_MAX - 1) + 1;
    if (watch.answers >= watch.spec.readmit_count) watch.is_unreached = false;
    watch.failure.clear();
    watch.run_id = result.run_id.substr(0, cluster::kMaxNameBytes);
    if (watch.answers == watch.spec.readmit_count) {
      news_.push_back({EventKind::kHealthCheck, watch.address + " passes its health checks",
                       Condition::kHealthy});
    }
    return;
  }
  watch.answers = 0;
  watch.failures = std::min(watch.failures, UINT32_MAX - 1) + 1;
  watch.failure = result.failure;
  if (watch.failures >= 2 * multiplier_) watch.is_unreached = true;
  if (watch.failures == watch.spec.count) {
    news_.push_back({EventKind::kHealthCheck,
                     watch.address + " fails its health checks: " + watch.failure,
                     Condition::kUnhealthy});
  }
}

void Detector::on_traffic(BackendSerial backend, Instant now) {
  const auto found = watches_.find(backend);
  if (found == watches_.end()) return;
  Watch& watch = found->second;
  const Instant soonest = watch.ordered + milliseconds(watch.spec.interval_ms) / 4;
  bring_forward(backend, watch, std::max(now, soonest));
}

void Detector::bring_forward(BackendSerial serial, Watch& watch, Instant next) {
  if (next >= watch.next) return;
  if (waiting_.erase({watch.next, serial}) != 0) waiting_.emplace(next, serial);
  watch.next = next;
}

void Detector::on_time(Instant now) {
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
    const BackendSerial serial = deadlines_.begin()->second;
    Watch& watch = watches_.at(serial);
    const uint64_t expired = watch.probe;
    finish(serial, watch, {.answered = false, .failure = "no answer in time"}, now);
    watch.expired = expired;
    expired_[expired] = serial;
  }
  if (now >= batch_end_) {
    batch_end_ = base::end_of_batch(now);
    batch_orders_ = 0;
  }
  while (!waiting_.empty() && waiting_.begin()->first <= now && batch_orders_ < kProbesPerBatch) {
    ++batch_orders_;
    const BackendSerial serial = waiting_.begin()->second;
    order(serial, watches_.at(serial), now);
  }
}

Instant Detector::next_deadline() const {
  Instant next = waiting_.empty() ? base::kNever : waiting_.begin()->first;
  if (batch_orders_ == kProbesPerBatch) next = std::max(next, batch_end_);
  if (!deadlines_.empty()) next = std::min(next, deadlines_.begin()->first);
  return news_.empty() ? next : std::min(next, next_news_);
}

std::vector<Event> Detector::take_news(Instant now) {
  if (news_.empty() || now < next_news_) return {};
  next_news_ = now + base::pause_after_pass(watches_.size());
  return std::exchange(news_, {});
}

std::vector<ProbeSummary> Detector::summaries(Instant now) const {
  std::vector<ProbeSummary> summaries;
  for (const auto& [serial, watch] : watches_) {
    if (!watch.probed) continue;
    summaries.push_back(
        {serial, watch.failures / multiplier_, watch.answers, now - watch.seen, watch.run_id});
  }
  return summaries;
}

void Detector::describe(LinkState& state) const {
  for (const auto& [serial, watch] : watches_) {
    if (watch.is_unreached) state.unreached_backends.push_back(serial);
    if (watch.is_silent) state.silent_backends.push_back(serial);
  }
}

std::optional<Duration> Detector::round_trip_time(const cluster::Pool& pool) const {
  std::vector<std::optional<Duration>> of_majority;  // by replica set
  for (const cluster::SlotReplicas& replica_set : pool.replica_sets) {
    std::vector<Duration> times;
    for (const cluster::SlotReplicas::Place& place : replica_set.all()) {
      const auto watch = watches_.find(place.backend);
      if (watch == watches_.end() || watch->second.is_unreached) continue;
      const std::optional<Duration> time = watch->second.round_trip_time.get();
      if (!time) return std::nullopt;
      times.push_back(*time);
    }
    std::ranges::sort(times);
    const size_t last = replica_set.count / 2;
    of_majority.push_back(last < times.size() ? std::optional(times[last]) : std::nullopt);
  }
  Duration sum{};
  uint32_t slots = 0;
  for (const cluster::SlotRun& run : pool.slots) {
    const std::optional<Duration>& time = of_majority[run.replica_set];
    if (!time) continue;
    sum += *time * run.count;
    slots += run.count;
  }
  if (slots == 0) return std::nullopt;
  return sum / slots;
}

void Detector::WindowedMinimum::add(Duration sample) {
  current_ = std::min(current_, sample);
  if (++count_ < kSamples) return;
  previous_ = std::exchange(current_, Duration::max());
  count_ = 0;
}

std::optional<Duration> Detector::WindowedMinimum::get() const {
  if (!previous_) return std::nullopt;
  return std::min(*previous_, current_);
}

}  // namespace quorate::group
