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

common::loose::Json first_words(const std::vector<std::string>& words, size_t max) {
  common::loose::Json json = common::loose::Json::array();
  for (size_t i = 0; i < words.size() && i < max; ++i) {
    json.push_back(wording::harmless(words[i], kWordBytes));
  }
  return json;
}

common::loose::Json counts_json(const CommandCounts& counts) {
  return {{"commands", counts.commands},
          {"errors", counts.errors},
          {"unknown", counts.unknown},
          {"p50_us", counts.percentile_us(0.5)},
          {"p99_us", counts.percentile_us(0.99)}};
}

common::loose::Json client_series(Traffic traffic, size_t points) {
  common::loose::Json series = common::loose::Json::array();
  if (points == 0) return series;
  traffic.shorten(points);
  for (const TrafficSample& sample : traffic.samples) {
    series.push_back(
        {{"time_ms", sample.begin_ms}, {"length_ms", sample.end_ms - sample.begin_ms}});
    series.back().update(counts_json(sample.counts));
  }
  return series;
}

/// A point that joins several samples has the highest of their percentiles.
common::loose::Json canary_series(const std::vector<CanarySample>& samples, size_t points) {
  common::loose::Json series = common::loose::Json::array();
  if (points == 0 || samples.empty()) return series;
  int64_t interval_ms = samples.size() == 1 ? kSampleMs : INT64_MAX;
  for (size_t i = 1; i < samples.size(); ++i) {
    interval_ms = std::min(interval_ms, samples[i].time_ms - samples[i - 1].time_ms);
  }
  const size_t joined = (samples.size() + points - 1) / points;
  for (size_t first = 0; first < samples.size(); first += joined) {
    const size_t end = std::min(first + joined, samples.size());
    CanarySample sum;
    for (size_t i = first; i < end; ++i) {
      sum.commands += samples[i].commands;
      sum.errors += samples[i].errors;
      sum.unknown += samples[i].unknown;
      sum.p50_us = std::max(sum.p50_us, samples[i].p50_us);
      sum.p99_us = std::max(sum.p99_us, samples[i].p99_us);
    }
    series.push_back(
        {{"time_ms", samples[first].time_ms},
         {"length_ms", samples[end - 1].time_ms - samples[first].time_ms + interval_ms},
         {"commands", sum.commands},
         {"errors", sum.errors},
         {"unknown", sum.unknown},
         {"p50_us", sum.p50_us},
         {"p99_us", sum.p99_us}});
  }
  return series;
}

}  // namespace

common::loose::Json clients_json(const PoolMeasurements& measured, const Detail& detail) {
  if (measured.traffic == nullptr) return nullptr;
  const auto phase = [](const CommandCounts& counts) {
    return counts == CommandCounts{} ? common::loose::Json() : counts_json(counts);
  };
  common::loose::Json json = counts_json(measured.clients);
  json["errors_by_kind"] = measured.traffic->errors_by_kind;
  json["longest_pause_us"] = measured.clients.longest_us;
  json["before"] = phase(measured.before);
  json["during"] = phase(measured.during);
  json["after"] = phase(measured.after);
  json["worst"] = common::loose::Json::array();
  for (const AffectedClient& client : measured.traffic->worst) {
    if (json["worst"].size() == detail.items) break;
    json["worst"].push_back({{"name", client.name},
                             {"address", client.address},
                             {"proxy", client.proxy},
                             {"waited", client.waited},
                             {"errors", client.errors},
                             {"unknown", client.unknown},
                             {"longest_us", client.longest_us}});
  }
  json["series"] = client_series(*measured.traffic, detail.points);
  return json;
}

common::loose::Json canaries_json(const PoolRecord& pool, const Detail& detail) {
  if (!pool.canaries) return nullptr;
  const CanaryResults& found = *pool.canaries;
  common::loose::Json lost_writes = common::loose::Json::array();
  for (const LostWrite& write : found.lost_writes) {
    if (lost_writes.size() == detail.items) break;
    lost_writes.push_back({{"key", wording::harmless(write.key, kWordBytes)},
                           {"command", wording::harmless(write.command, kWordBytes)},
                           {"acknowledged_ms", write.acknowledged_ms}});
  }
  return {{"commands", found.commands},
          {"acknowledged", found.acknowledged},
          {"lost", found.lost},
          {"missed", found.missed},
          {"unchecked", found.unchecked},
          {"errors", found.errors},
          {"unknown", found.unknown},
          {"errors_by_kind", found.errors_by_kind},
          {"stale_reads", found.stale_reads},
          {"unexpected", found.unexpected},
          {"wrong_replies", found.wrong_replies},
          {"linearizable",
           found.linearizable ? common::loose::Json(*found.linearizable) : common::loose::Json()},
          {"violation", found.violation.substr(0, detail.items * kWordBytes)},
          {"longest_pause_us", found.longest_pause / std::chrono::microseconds(1)},
          {"longest_pause_began_ms", found.longest_pause_began_ms},
          {"lost_writes", std::move(lost_writes)},
          {"series", canary_series(found.samples, detail.points)}};
}

common::loose::Json losses_json(const PoolMeasurements& measured, const Detail& detail) {
  common::loose::Json json = common::loose::Json::array();
  for (const ObservedEvent* loss : measured.losses) {
    if (json.size() == detail.items) break;
    if (loss->is_exact && loss->count == 0) continue;
    json.push_back({{"time_ms", loss->first_ms()},
                    {"count", loss->count},
                    {"is_exact", loss->is_exact},
                    {"keys", first_words(loss->keys, detail.items)},
                    {"file", loss->file},
                    {"proxy", loss->member}});
  }
  return json;
}

common::loose::Json windows_json(const DrillRecord& record, const Detail& detail) {
  common::loose::Json json = common::loose::Json::array();
  for (const FaultWindow& window : record.windows) {
    json.push_back({{"what", wording::harmless(window.what, kWordBytes)},
                    {"began_ms", window.began_ms},
                    {"ended_ms", window.ended_ms},
                    {"backends", first_words(window.backends, detail.items)},
                    {"proxies", first_words(window.proxies, detail.items)}});
  }
  return json;
}

common::loose::Json events_json(const Observations& observations) {
  common::loose::Json json = common::loose::Json::array();
  for (const ObservedEvent& event : observations.events) {
    common::loose::Json seen = common::loose::Json::array();
    for (const Occurrence& one : event.seen) {
      seen.push_back({{"proxy", one.proxy}, {"time_ms", one.time_ms}});
    }
    json.push_back({{"time_ms", event.first_ms()},
                    {"last_ms", event.last_ms},
                    {"kind", event.kind},
                    {"pool", event.pool},
                    {"backend", event.backend},
                    {"member", event.member},
                    {"epoch", event.epoch},
                    {"text", wording::harmless(event.text)},
                    {"proxies", event.proxies},
                    {"seen", std::move(seen)}});
  }
  return json;
}

}  // namespace quorate::drill
