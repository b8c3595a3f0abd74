// The JSON of Observations. The proxies also send it to each other. A sample is an array, because
// there are thousands:
//
//   [begin_ms, length_ms, commands, errors, unknown, longest_us, step, count, step, count, …]
#include <algorithm>
#include <utility>

#include "proxy/common/loose_json.h"
#include "proxy/drill/record/observations.h"

namespace quorate::drill {

namespace {

constexpr size_t kSampleFields = 6;
constexpr size_t kNameBytes = 128;
constexpr size_t kSentenceBytes = 512;

common::loose::Json totals_json(const CommandCounts& counts) {
  return {{"commands", counts.commands},
          {"errors", counts.errors},
          {"unknown", counts.unknown},
          {"longest_pause_us", counts.longest_us},
          {"p99_us", counts.percentile_us(0.99)}};
}

common::loose::Json traffic_json(const Traffic& traffic) {
  common::loose::Json json = totals_json(traffic.total());
  json["errors_by_kind"] = traffic.errors_by_kind;
  for (const AffectedClient& client : traffic.worst) {
    json["worst"].push_back({{"proxy", client.proxy},
                             {"address", client.address},
                             {"name", client.name},
                             {"waited", client.waited},
                             {"errors", client.errors},
                             {"unknown", client.unknown},
                             {"longest_us", client.longest_us}});
  }
  for (const auto& [begin_ms, end_ms, counts] : traffic.samples) {
    common::loose::Json sample = {begin_ms,      end_ms - begin_ms, counts.commands,
                                  counts.errors, counts.unknown,    counts.longest_us};
    for (const auto& [step, count] : counts.latencies) {
      sample.push_back(step);
      sample.push_back(count);
    }
    json["samples"].push_back(std::move(sample));
  }
  return json;
}

Traffic read_traffic(const common::loose::Json& json) {
  Traffic traffic;
  for (const common::loose::Json& fields : common::loose::list(json, "samples")) {
    if (!fields.is_array() || fields.size() < kSampleFields) continue;
    if (traffic.samples.size() == Observations::kMaxPoolSamples) break;
    const auto at = [&](size_t i) { return common::loose::count(fields[i]); };
    TrafficSample sample{static_cast<int64_t>(at(0)),
                         static_cast<int64_t>(at(0) + std::max<uint64_t>(at(1), 1)),
                         {at(2), at(3), at(4), at(5), {}}};
    for (size_t i = kSampleFields; i + 1 < fields.size(); i += 2) {
      sample.counts.latencies[static_cast<uint8_t>(at(i))] = at(i + 1);
    }
    traffic.add_sample(std::move(sample));
  }
  if (const common::loose::Json& kinds = common::loose::field(json, "errors_by_kind");
      kinds.is_object()) {
    for (const auto& kind : kinds.items()) {
      traffic.add_errors(kind.key().substr(0, kNameBytes / 4), common::loose::count(kind.value()));
    }
  }
  for (const common::loose::Json& client : common::loose::list(json, "worst")) {
    traffic.add_client({.proxy = common::loose::text(client, "proxy", kNameBytes),
                        .address = common::loose::text(client, "address", kNameBytes),
                        .name = common::loose::text(client, "name", kNameBytes),
                        .waited = common::loose::count(client, "waited"),
                        .errors = common::loose::count(client, "errors"),
                        .unknown = common::loose::count(client, "unknown"),
                        .longest_us = common::loose::count(client, "longest_us")});
  }
  return traffic;
}

common::loose::Json event_json(const ObservedEvent& event) {
  common::loose::Json json = {{"kind", event.kind},       {"pool", event.pool},
                              {"backend", event.backend}, {"member", event.member},
                              {"epoch", event.epoch},     {"text", event.text},
                              {"last_ms", event.last_ms}, {"proxies", event.proxies}};
  for (const Occurrence& one : event.seen) {
    json["seen"].push_back({{"proxy", one.proxy}, {"time_ms", one.time_ms}});
  }
  if (event.failover == 0) return json;
  json.update({{"failover", event.failover},
               {"count", event.count},
               {"is_exact", event.is_exact},
               {"keys", event.keys},
               {"file", event.file}});
  return json;
}

ObservedEvent read_event(const common::loose::Json& json) {
  ObservedEvent event{
      .kind = common::loose::text(json, "kind", kNameBytes),
      .pool = common::loose::text(json, "pool", kNameBytes),
      .backend = common::loose::text(json, "backend", kSentenceBytes),
      .member = common::loose::text(json, "member", kNameBytes),
      .epoch = common::loose::count(json, "epoch"),
      .text = common::loose::text(json, "text", kSentenceBytes),
      .last_ms = common::loose::time(json, "last_ms"),
      .proxies = common::loose::count(json, "proxies"),
      .failover = common::loose::count(json, "failover"),
      .count = common::loose::count(json, "count"),
      .is_exact = common::loose::flag(json, "is_exact"),
      .keys = common::loose::texts(json, "keys", ObservedEvent::kMaxKeys, kNameBytes),
      .file = common::loose::text(json, "file", kSentenceBytes)};
  for (const common::loose::Json& one : common::loose::list(json, "seen")) {
    if (event.seen.size() == ObservedEvent::kMaxOccurrences) break;
    event.seen.push_back(
        {common::loose::text(one, "proxy", kNameBytes), common::loose::time(one, "time_ms")});
    event.last_ms = std::max(event.last_ms, event.seen.back().time_ms);
  }
  std::ranges::stable_sort(event.seen, {}, &Occurrence::time_ms);
  return event;
}

std::string encode_whole(const Observations& observations) {
  CommandCounts total;
  common::loose::Json pools = common::loose::Json::object();
  for (const auto& [name, traffic] : observations.pools) {
    total.add(traffic.total());
    pools[name] = traffic_json(traffic);
  }
  common::loose::Json reporters = common::loose::Json::array();
  for (const auto& [name, since_ms] : observations.reporters) {
    reporters.push_back({{"name", name}, {"since_ms", since_ms}});
  }
  common::loose::Json events = common::loose::Json::array();
  for (const ObservedEvent& event : observations.events) events.push_back(event_json(event));
  return common::loose::dump({{"number", observations.drill},
                              {"reporters", std::move(reporters)},
                              {"silent", observations.silent},
                              {"total", totals_json(total)},
                              {"pools", std::move(pools)},
                              {"events", std::move(events)},
                              {"lacks_events", observations.lacks_events}});
}

}  // namespace

std::string encode(Observations observations, size_t max_bytes) {
  std::string text = encode_whole(observations);
  for (size_t part = 2; text.size() > max_bytes && part <= Observations::kMaxSamples; part *= 2) {
    observations.shorten(Observations::kMaxSamples / part, Observations::kMaxEvents / part);
    text = encode_whole(observations);
  }
  return text;
}

std::optional<Observations> decode_observations(std::string_view text) {
  const common::loose::Json json = common::loose::parse(text);
  const common::loose::Json& pools = common::loose::field(json, "pools");
  if (!pools.is_object()) return std::nullopt;
  Observations observations{.drill = common::loose::count(json, "number"),
                            .lacks_events = common::loose::flag(json, "lacks_events")};
  for (const common::loose::Json& recorder : common::loose::list(json, "reporters")) {
    if (observations.reporters.size() == Observations::kMaxReporters) break;
    observations.reporters[common::loose::text(recorder, "name", kNameBytes)] =
        common::loose::time(recorder, "since_ms");
  }
  for (std::string& name :
       common::loose::texts(json, "silent", Observations::kMaxReporters, kNameBytes)) {
    observations.silent.insert(std::move(name));
  }
  for (const auto& pool : pools.items()) {
    if (observations.pools.size() == Observations::kMaxPools) break;
    observations.pools[pool.key().substr(0, kNameBytes)] = read_traffic(pool.value());
  }
  for (const common::loose::Json& one : common::loose::list(json, "events")) {
    if (observations.events.size() == Observations::kMaxEvents) break;
    ObservedEvent event = read_event(one);
    if (!event.seen.empty()) observations.events.push_back(std::move(event));
  }
  std::ranges::stable_sort(observations.events, {}, &ObservedEvent::first_ms);
  observations.shorten();
  return observations;
}

}  // namespace quorate::drill
