#include "proxy/drill/record/observations.h"

#include <algorithm>
#include <cstdlib>
#include <tuple>
#include <utility>

namespace quorate::drill {

namespace {

/// Two proxies' events without a number are the same event if they are at most this far apart.
constexpr int64_t kSameEventMs = 10'000;

int64_t distance_ms(const ObservedEvent& one, const ObservedEvent& other) {
  return std::abs(one.first_ms() - other.first_ms());
}

bool have_a_proxy_in_common(const ObservedEvent& one, const ObservedEvent& other) {
  return std::ranges::any_of(one.seen, [&](const Occurrence& occurrence) {
    return std::ranges::find(other.seen, occurrence.proxy, &Occurrence::proxy) != other.seen.end();
  });
}

bool is_same_event(const ObservedEvent& one, const ObservedEvent& other) {
  if (one.failover != other.failover || one.kind != other.kind || one.pool != other.pool) {
    return false;
  }
  if (one.failover != 0) return true;
  return one.epoch == other.epoch && one.backend == other.backend && one.member == other.member &&
         (one.epoch != 0 || distance_ms(one, other) <= kSameEventMs) &&
         !have_a_proxy_in_common(one, other);
}

/// The record of a failover's loss gets better with time. Only one member knows the keys.
void take_better_loss(ObservedEvent& into, ObservedEvent& other) {
  if (other.keys.size() > into.keys.size()) into.keys = std::move(other.keys);
  if (std::tie(other.is_exact, other.last_ms) < std::tie(into.is_exact, into.last_ms)) return;
  into.is_exact = other.is_exact;
  into.count = other.count;
  into.text = std::move(other.text);
  into.file = std::move(other.file);
  into.member = std::move(other.member);
}

void join_occurrences(ObservedEvent& into, ObservedEvent other) {
  if (into.failover != 0) take_better_loss(into, other);
  into.last_ms = std::max(into.last_ms, other.last_ms);
  if (have_a_proxy_in_common(into, other)) return;
  into.proxies = bounded_sum(into.proxies, other.proxies);
  into.seen.insert(into.seen.end(), other.seen.begin(), other.seen.end());
  std::ranges::stable_sort(into.seen, {}, &Occurrence::time_ms);
  if (into.seen.size() > ObservedEvent::kMaxOccurrences)
    into.seen.resize(ObservedEvent::kMaxOccurrences);
}

/// Keeps the earliest events of each kind: as many of each as fit into `max` in sum.
void drop_commonest(std::vector<ObservedEvent>& events, size_t max) {
  std::map<std::string, size_t> counts;
  for (const ObservedEvent& event : events) ++counts[event.kind];
  size_t of_each = max;
  const auto kept = [&] {
    size_t sum = 0;
    for (const auto& [kind, count] : counts) sum += std::min(count, of_each);
    return sum;
  };
  while (kept() > max) of_each = of_each * 7 / 8;
  counts.clear();
  std::vector<ObservedEvent> fewer;
  for (ObservedEvent& event : events) {
    if (++counts[event.kind] <= of_each) fewer.push_back(std::move(event));
  }
  events = std::move(fewer);
}

}  // namespace

void Observations::add(Observations other) {
  for (const auto& recorder : other.reporters) {
    if (reporters.size() < kMaxReporters) reporters.insert(recorder);
  }
  for (auto& [name, traffic] : other.pools) {
    if (pools.size() < kMaxPools || pools.contains(name)) pools[name].add(std::move(traffic));
  }
  for (ObservedEvent& event : other.events) add_event(std::move(event));
  lacks_events = lacks_events || other.lacks_events;
  shorten();
}

void Observations::add_event(ObservedEvent event) {
  auto nearest = events.end();
  for (auto known = events.begin(); known != events.end(); ++known) {
    if (!is_same_event(*known, event)) continue;
    if (nearest == events.end() || distance_ms(*known, event) < distance_ms(*nearest, event)) {
      nearest = known;
    }
  }
  if (nearest != events.end()) {
    join_occurrences(*nearest, std::move(event));
    event = std::move(*nearest);
    events.erase(nearest);
  }
  const auto place =
      std::ranges::upper_bound(events, event.first_ms(), {}, &ObservedEvent::first_ms);
  events.insert(place, std::move(event));
}

void Observations::shorten(size_t max_samples, size_t max_events) {
  for (auto& [name, traffic] : pools) {
    traffic.shorten(std::clamp<size_t>(max_samples / pools.size(), 1, kMaxPoolSamples));
  }
  if (events.size() <= max_events) return;
  drop_commonest(events, max_events);
  lacks_events = true;
}

Observations Observations::brief() const {
  Observations totals{.drill = drill, .reporters = reporters, .silent = silent};
  for (const auto& [name, traffic] : pools) {
    if (traffic.samples.empty()) continue;
    totals.pools[name].samples = {
        {traffic.samples.front().begin_ms, traffic.samples.back().end_ms, traffic.total()}};
  }
  return totals;
}

}  // namespace quorate::drill
