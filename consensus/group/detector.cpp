#include "consensus/group/detector.h"

#include <algorithm>

namespace quorate::group {
namespace {

Duration milliseconds(uint32_t count) { return std::chrono::milliseconds(count); }

}  // namespace

void Detector::follow(const cluster::ClusterMap& map, Instant now) {
  next_ = now;  // on_time() computes the real deadline
  std::erase_if(watches_, [&](const auto& entry) {
    const auto backend = map.backends.find(entry.first);
    const bool stays = backend != map.backends.end() &&
                       backend->second.state != cluster::BackendState::kRemoved &&
                       backend->second.spec.address == entry.second.address;
    if (!stays && entry.second.probe != 0) under_way_.erase(entry.second.probe);
    return !stays;
  });
  for (const auto& [serial, backend] : map.backends) {
    if (backend.state == cluster::BackendState::kRemoved) continue;
    const auto [place, is_new] = watches_.try_emplace(serial);
    Watch& watch = place->second;
    watch.spec = map.pools.at(backend.pool).spec.detection;
    if (!is_new) continue;
    watch.address = backend.spec.address;
    // A random start spreads the probes of different backends and voters over time.
    const auto spread = static_cast<uint64_t>(milliseconds(watch.spec.interval_ms).count());
    watch.next = now + Duration(static_cast<int64_t>(random_.below(spread + 1)));
    watch.ordered = now - milliseconds(watch.spec.interval_ms);
  }
}

void Detector::rest() {
  watches_.clear();
  under_way_.clear();
}

void Detector::order(BackendSerial serial, Watch& watch, Instant now) {
  watch.probe = ++last_probe_;
  watch.ordered = now;
  watch.deadline = now + milliseconds(watch.spec.deadline_ms);
  watch.next = now + milliseconds(watch.spec.interval_ms);
  under_way_[watch.probe] = serial;
  orders_.push_back({watch.probe, serial, watch.deadline});
}

void Detector::on_result(const ProbeResult& result, Instant now) {
  const auto found = under_way_.find(result.probe);
  if (found == under_way_.end()) {  // the probe has timed out, or is obsolete
    // An undecided result is late only if this process was stalled: the backend has not failed.
    for (auto& [serial, late] : watches_) {
      if (result.undecided && late.expired == result.probe) late.failures = 0;
    }
    return;
  }
  Watch& watch = watches_.at(found->second);
  under_way_.erase(found);
  finish(watch, result, now);
  next_ = std::min(next_, watch.next);
}

void Detector::finish(Watch& watch, const ProbeResult& result, Instant now) {
  watch.probe = watch.expired = 0;
  watch.next = std::max(watch.next, now);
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
    watch.latency = result.latency;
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
  watch.next = std::min(watch.next, std::max(now, soonest));
  if (watch.probe == 0) next_ = std::min(next_, watch.next);
}

void Detector::on_time(Instant now) {
  if (now < next_) return;
  next_ = base::kNever;
  for (auto& [serial, watch] : watches_) {
    if (watch.probe != 0 && now >= watch.deadline) {
      const uint64_t expired = watch.probe;
      under_way_.erase(expired);
      finish(watch, {.answered = false, .failure = "no answer in time"}, now);
      watch.expired = expired;
    }
    if (watch.probe == 0 && now >= watch.next) order(serial, watch, now);
    next_ = std::min(next_, watch.probe != 0 ? watch.deadline : watch.next);
  }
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

std::vector<BackendStatus> Detector::status() const {
  std::vector<BackendStatus> all;
  for (const auto& [serial, watch] : watches_) {
    all.push_back({.backend = serial,
                   .probed = watch.probed,
                   .answers = watch.answers > 0,
                   .failures = watch.failures,
                   .latency = watch.latency,
                   .failure = watch.failure});
  }
  return all;
}

}  // namespace quorate::group
