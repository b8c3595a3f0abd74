#include "proxy/drill/report/report_stats.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "proxy/drill/report/wording.h"

namespace quorate::drill {

namespace {

constexpr size_t kWordBytes = 200;

template <class Item>
std::vector<Item> first_items(std::vector<Item> items, size_t max) {
  items.resize(std::min(items.size(), max));
  return items;
}

std::vector<std::string> first_words(const std::vector<std::string>& words, size_t max) {
  std::vector<std::string> first = first_items(words, max);
  for (std::string& word : first) word = wording::harmless(word, kWordBytes);
  return first;
}

ReportedCounts reported_counts(const CommandCounts& counts) {
  return {counts.commands, counts.errors, counts.unknown, counts.percentile_us(0.5),
          counts.percentile_us(0.99)};
}

std::vector<SeriesPoint> client_series(TrafficRecord traffic, size_t points) {
  std::vector<SeriesPoint> series;
  if (points == 0) return series;
  traffic.shorten(points);
  for (const auto& [begin_ms, end_ms, counts] : traffic.samples) {
    series.push_back({begin_ms, end_ms - begin_ms, reported_counts(counts)});
  }
  return series;
}

/// A point that joins several samples has the highest of their percentiles.
std::vector<SeriesPoint> canary_series(const std::vector<CanarySample>& samples, size_t points) {
  std::vector<SeriesPoint> series;
  if (points == 0 || samples.empty()) return series;
  int64_t interval_ms = samples.size() == 1 ? kSampleMs : INT64_MAX;
  for (size_t i = 1; i < samples.size(); ++i) {
    interval_ms = std::min(interval_ms, samples[i].time_ms - samples[i - 1].time_ms);
  }
  const size_t joined = (samples.size() + points - 1) / points;
  for (size_t first = 0; first < samples.size(); first += joined) {
    const size_t end = std::min(first + joined, samples.size());
    ReportedCounts sum;
    for (size_t i = first; i < end; ++i) {
      sum.commands += samples[i].commands;
      sum.errors += samples[i].errors;
      sum.unknown += samples[i].unknown;
      sum.p50_us = std::max<uint64_t>(sum.p50_us, samples[i].p50_us);
      sum.p99_us = std::max<uint64_t>(sum.p99_us, samples[i].p99_us);
    }
    const int64_t time_ms = samples[first].time_ms;
    series.push_back({time_ms, samples[end - 1].time_ms - time_ms + interval_ms, sum});
  }
  return series;
}

}  // namespace

std::optional<ReportedClients> reported_clients(const PoolMeasurements& measured,
                                                const Detail& detail) {
  if (measured.traffic == nullptr) return std::nullopt;
  const auto phase = [](const CommandCounts& counts) {
    return counts == CommandCounts{} ? std::nullopt : std::optional(reported_counts(counts));
  };
  return ReportedClients{.total = reported_counts(measured.clients),
                         .errors_by_kind = measured.traffic->errors_by_kind,
                         .longest_pause_us = measured.clients.longest_us,
                         .before = phase(measured.before),
                         .during = phase(measured.during),
                         .after = phase(measured.after),
                         .worst = first_items(measured.traffic->worst, detail.items),
                         .series = client_series(*measured.traffic, detail.points)};
}

std::optional<ReportedCanaries> reported_canaries(const PoolRecord& pool, const Detail& detail) {
  if (!pool.canaries) return std::nullopt;
  const CanaryResults& found = *pool.canaries;
  ReportedCanaries reported{found, found.longest_pause / std::chrono::microseconds(1),
                            canary_series(found.samples, detail.points)};
  reported.violation = found.violation.substr(0, detail.items * kWordBytes);
  reported.lost_writes = first_items(found.lost_writes, detail.items);
  for (LostWrite& write : reported.lost_writes) {
    write.key = wording::harmless(write.key, kWordBytes);
    write.command = wording::harmless(write.command, kWordBytes);
  }
  return reported;
}

std::vector<ReportedLoss> reported_losses(const PoolMeasurements& measured, const Detail& detail) {
  std::vector<ReportedLoss> losses;
  for (const ObservedEvent* loss : measured.losses) {
    if (losses.size() == detail.items) break;
    if (loss->is_exact && loss->count == 0) continue;
    losses.push_back({.time_ms = loss->first_ms(),
                      .count = loss->count,
                      .is_exact = loss->is_exact,
                      .keys = first_words(loss->keys, detail.items),
                      .file = loss->file,
                      .proxy = loss->member});
  }
  return losses;
}

std::vector<FaultWindow> reported_windows(const DrillRecord& record, const Detail& detail) {
  std::vector<FaultWindow> windows = record.windows;
  for (FaultWindow& window : windows) {
    window.what = wording::harmless(window.what, kWordBytes);
    window.backends = first_words(window.backends, detail.items);
    window.proxies = first_words(window.proxies, detail.items);
  }
  return windows;
}

std::vector<ReportedEvent> reported_events(const Observations& observations) {
  std::vector<ReportedEvent> events;
  for (const ObservedEvent& event : observations.events) {
    events.push_back({event, event.first_ms()});
    events.back().text = wording::harmless(event.text);
  }
  return events;
}

}  // namespace quorate::drill
