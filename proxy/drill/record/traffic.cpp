#include "proxy/drill/record/traffic.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <tuple>
#include <utility>

namespace quorate::drill {

namespace {

constexpr double kStepsPerDoubling = 8;

void join(TrafficSample& into, const TrafficSample& other) {
  into.begin_ms = std::min(into.begin_ms, other.begin_ms);
  into.end_ms = std::max(into.end_ms, other.end_ms);
  into.counts.add(other.counts);
}

}  // namespace

uint64_t bounded_sum(uint64_t a, uint64_t b) {
  constexpr uint64_t kBound = uint64_t{1} << 53;
  return std::min(std::min(a, kBound) + std::min(b, kBound), kBound);
}

uint8_t latency_step(double microseconds) {
  const double step = std::round(std::log2(std::max(microseconds, 1.0)) * kStepsPerDoubling);
  return static_cast<uint8_t>(std::min(step, 255.0));
}

void CommandCounts::add(const CommandCounts& other) {
  commands = bounded_sum(commands, other.commands);
  errors = bounded_sum(errors, other.errors);
  unknown = bounded_sum(unknown, other.unknown);
  longest_us = std::max(longest_us, other.longest_us);
  for (const auto& [step, count] : other.latencies) {
    latencies[step] = bounded_sum(latencies[step], count);
  }
}

uint64_t CommandCounts::percentile_us(double share) const {
  uint64_t timed = 0;
  for (const auto& [step, count] : latencies) timed += count;
  uint64_t seen = 0;
  for (const auto& [step, count] : latencies) {
    seen += count;
    if (static_cast<double>(seen) < share * static_cast<double>(timed)) continue;
    const auto latency = static_cast<uint64_t>(std::llround(std::exp2(step / kStepsPerDoubling)));
    return longest_us == 0 ? latency : std::min(latency, longest_us);
  }
  return 0;
}

void TrafficRecord::add(TrafficRecord other) {
  for (TrafficSample& sample : other.samples) add_sample(std::move(sample));
  for (const auto& [kind, count] : other.errors_by_kind) add_errors(kind, count);
  for (AffectedClient& client : other.worst) add_client(std::move(client));
}

void TrafficRecord::add_sample(TrafficSample sample) {
  const auto first = std::ranges::upper_bound(samples, sample.begin_ms, {}, &TrafficSample::end_ms);
  if (first == samples.end() || first->begin_ms >= sample.end_ms) {
    samples.insert(first, std::move(sample));
    return;
  }
  join(*first, sample);
  auto last = std::next(first);
  for (; last != samples.end() && last->begin_ms < first->end_ms; ++last) join(*first, *last);
  samples.erase(std::next(first), last);
}

void TrafficRecord::add_errors(const std::string& kind, uint64_t count) {
  if (count == 0) return;
  const bool fits = errors_by_kind.size() < kMaxKinds || errors_by_kind.contains(kind);
  uint64_t& sum = errors_by_kind[fits ? kind : "other"];
  sum = bounded_sum(sum, count);
}

void TrafficRecord::add_client(AffectedClient client) {
  const auto harm = [](const AffectedClient& one) {
    return std::tuple(one.errors + one.unknown, one.longest_us);
  };
  const auto place = std::ranges::find_if(
      worst, [&](const AffectedClient& known) { return harm(known) < harm(client); });
  worst.insert(place, std::move(client));
  if (worst.size() > kMaxClients) worst.pop_back();
}

// Samples are joined within cells that begin at multiples of their length. The joined samples of
// two proxies therefore never overlap in a chain.
void TrafficRecord::shorten(size_t max) {
  if (samples.size() <= max) return;
  const size_t head = max / 8;
  const size_t tail = samples.size() - max / 4;
  int64_t cell_ms = kSampleMs;
  const auto joins_previous = [&](size_t i) {
    return i > head && i < tail &&
           samples[i].begin_ms / cell_ms == samples[i - 1].begin_ms / cell_ms;
  };
  for (size_t left = samples.size(); left > max;) {
    cell_ms *= 2;
    left = 0;
    for (size_t i = 0; i < samples.size(); ++i) left += joins_previous(i) ? 0 : 1;
  }
  std::vector<TrafficSample> shorter;
  for (size_t i = 0; i < samples.size(); ++i) {
    if (joins_previous(i)) {
      join(shorter.back(), samples[i]);
    } else {
      shorter.push_back({samples[i].begin_ms, samples[i].end_ms, std::move(samples[i].counts)});
    }
  }
  samples = std::move(shorter);
}

CommandCounts TrafficRecord::total() const {
  CommandCounts sum;
  for (const TrafficSample& sample : samples) sum.add(sample.counts);
  return sum;
}

}  // namespace quorate::drill
