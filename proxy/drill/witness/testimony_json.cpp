// The JSON of a testimony. A sample is an array, because a testimony has thousands:
//
//   [begin_ms, length_ms, commands, errors, unknown, longest_us, step, count, step, count, …]
#include <algorithm>
#include <utility>

#include "proxy/drill/witness/loose_json.h"
#include "proxy/drill/witness/testimony.h"

namespace quorate::drill {

namespace {

constexpr size_t kSampleFields = 6;
constexpr size_t kNameBytes = 128;
constexpr size_t kSentenceBytes = 512;

loose::Json totals_json(const Tally& tally) {
  return {{"commands", tally.commands},
          {"errors", tally.errors},
          {"unknown", tally.unknown},
          {"longest_pause_us", tally.longest_us},
          {"p99_us", tally.percentile_us(0.99)}};
}

loose::Json traffic_json(const Traffic& traffic) {
  loose::Json json = totals_json(traffic.total());
  json["errors_by_kind"] = traffic.errors_by_kind;
  for (const HitClient& client : traffic.worst) {
    json["worst"].push_back({{"proxy", client.proxy},
                             {"address", client.address},
                             {"name", client.name},
                             {"waited", client.waited},
                             {"errors", client.errors},
                             {"unknown", client.unknown},
                             {"longest_us", client.longest_us}});
  }
  for (const auto& [begin_ms, end_ms, tally] : traffic.samples) {
    loose::Json sample = {begin_ms,     end_ms - begin_ms, tally.commands,
                          tally.errors, tally.unknown,     tally.longest_us};
    for (const auto& [step, count] : tally.latencies) {
      sample.push_back(step);
      sample.push_back(count);
    }
    json["samples"].push_back(std::move(sample));
  }
  return json;
}

Traffic read_traffic(const loose::Json& json) {
  Traffic traffic;
  for (const loose::Json& fields : loose::list(json, "samples")) {
    if (!fields.is_array() || fields.size() < kSampleFields) continue;
    if (traffic.samples.size() == Testimony::kMostPoolSamples) break;
    const auto at = [&](size_t i) { return loose::count(fields[i]); };
    TrafficSample sample{static_cast<int64_t>(at(0)),
                         static_cast<int64_t>(at(0) + std::max<uint64_t>(at(1), 1)),
                         {at(2), at(3), at(4), at(5), {}}};
    for (size_t i = kSampleFields; i + 1 < fields.size(); i += 2) {
      sample.tally.latencies[static_cast<uint8_t>(at(i))] = at(i + 1);
    }
    traffic.add_sample(std::move(sample));
  }
  if (const loose::Json& kinds = loose::field(json, "errors_by_kind"); kinds.is_object()) {
    for (const auto& kind : kinds.items()) {
      traffic.add_errors(kind.key().substr(0, kNameBytes / 4), loose::count(kind.value()));
    }
  }
  for (const loose::Json& client : loose::list(json, "worst")) {
    traffic.add_client({.proxy = loose::text(client, "proxy", kNameBytes),
                        .address = loose::text(client, "address", kNameBytes),
                        .name = loose::text(client, "name", kNameBytes),
                        .waited = loose::count(client, "waited"),
                        .errors = loose::count(client, "errors"),
                        .unknown = loose::count(client, "unknown"),
                        .longest_us = loose::count(client, "longest_us")});
  }
  return traffic;
}

loose::Json event_json(const SeenEvent& event) {
  loose::Json json = {{"kind", event.kind},       {"pool", event.pool},
                      {"backend", event.backend}, {"member", event.member},
                      {"epoch", event.epoch},     {"text", event.text},
                      {"last_ms", event.last_ms}, {"proxies", event.proxies}};
  for (const Sighting& one : event.seen) {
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

SeenEvent read_event(const loose::Json& json) {
  SeenEvent event{.kind = loose::text(json, "kind", kNameBytes),
                  .pool = loose::text(json, "pool", kNameBytes),
                  .backend = loose::text(json, "backend", kSentenceBytes),
                  .member = loose::text(json, "member", kNameBytes),
                  .epoch = loose::count(json, "epoch"),
                  .text = loose::text(json, "text", kSentenceBytes),
                  .last_ms = loose::time(json, "last_ms"),
                  .proxies = loose::count(json, "proxies"),
                  .failover = loose::count(json, "failover"),
                  .count = loose::count(json, "count"),
                  .is_exact = loose::flag(json, "is_exact"),
                  .keys = loose::texts(json, "keys", SeenEvent::kMostKeys, kNameBytes),
                  .file = loose::text(json, "file", kSentenceBytes)};
  for (const loose::Json& one : loose::list(json, "seen")) {
    if (event.seen.size() == SeenEvent::kMostSightings) break;
    event.seen.push_back({loose::text(one, "proxy", kNameBytes), loose::time(one, "time_ms")});
    event.last_ms = std::max(event.last_ms, event.seen.back().time_ms);
  }
  std::ranges::stable_sort(event.seen, {}, &Sighting::time_ms);
  return event;
}

std::string encode_whole(const Testimony& testimony) {
  Tally total;
  loose::Json pools = loose::Json::object();
  for (const auto& [name, traffic] : testimony.pools) {
    total.add(traffic.total());
    pools[name] = traffic_json(traffic);
  }
  loose::Json witnesses = loose::Json::array();
  for (const auto& [name, since_ms] : testimony.witnesses) {
    witnesses.push_back({{"name", name}, {"since_ms", since_ms}});
  }
  loose::Json events = loose::Json::array();
  for (const SeenEvent& event : testimony.events) events.push_back(event_json(event));
  return loose::dump({{"number", testimony.drill},
                      {"witnesses", std::move(witnesses)},
                      {"silent", testimony.silent},
                      {"total", totals_json(total)},
                      {"pools", std::move(pools)},
                      {"events", std::move(events)},
                      {"lacks_events", testimony.lacks_events}});
}

}  // namespace

std::string encode(Testimony testimony, size_t most_bytes) {
  std::string text = encode_whole(testimony);
  for (size_t part = 2; text.size() > most_bytes && part <= Testimony::kMostSamples; part *= 2) {
    testimony.shorten(Testimony::kMostSamples / part, Testimony::kMostEvents / part);
    text = encode_whole(testimony);
  }
  return text;
}

std::optional<Testimony> decode_testimony(std::string_view text) {
  const loose::Json json = loose::parse(text);
  const loose::Json& pools = loose::field(json, "pools");
  if (!pools.is_object()) return std::nullopt;
  Testimony testimony{.drill = loose::count(json, "number"),
                      .lacks_events = loose::flag(json, "lacks_events")};
  for (const loose::Json& witness : loose::list(json, "witnesses")) {
    if (testimony.witnesses.size() == Testimony::kMostWitnesses) break;
    testimony.witnesses[loose::text(witness, "name", kNameBytes)] =
        loose::time(witness, "since_ms");
  }
  for (std::string& name : loose::texts(json, "silent", Testimony::kMostWitnesses, kNameBytes)) {
    testimony.silent.insert(std::move(name));
  }
  for (const auto& pool : pools.items()) {
    if (testimony.pools.size() == Testimony::kMostPools) break;
    testimony.pools[pool.key().substr(0, kNameBytes)] = read_traffic(pool.value());
  }
  for (const loose::Json& one : loose::list(json, "events")) {
    if (testimony.events.size() == Testimony::kMostEvents) break;
    SeenEvent event = read_event(one);
    if (!event.seen.empty()) testimony.events.push_back(std::move(event));
  }
  std::ranges::stable_sort(testimony.events, {}, &SeenEvent::first_ms);
  testimony.shorten();
  return testimony;
}

}  // namespace quorate::drill
