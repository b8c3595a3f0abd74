// The JSON of Observations. The proxies also send it to each other. A sample is an array, because
// there are thousands:
//
//   [begin_ms, length_ms, commands, errors, unknown, longest_us, step, count, step, count, …]
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "proxy/common/json_fields.h"
#include "proxy/drill/record/observations.h"

namespace quorate::drill {

JSON_FIELDS_OF(ObservedEvent, at_most_bytes(kNameBytes, self.kind),
               at_most_bytes(kNameBytes, self.pool), at_most_bytes(kSentenceBytes, self.backend),
               at_most_bytes(kNameBytes, self.member), self.epoch,
               at_most_bytes(kSentenceBytes, self.text), self.last_ms, self.proxies,
               at_most_items(ObservedEvent::kMaxOccurrences, self.seen), omit_empty(self.failover),
               only_if(self.failover != 0, self.count), only_if(self.failover != 0, self.is_exact),
               only_if(self.failover != 0, at_most_items(ObservedEvent::kMaxKeys,
                                                         at_most_bytes(kNameBytes, self.keys))),
               only_if(self.failover != 0, at_most_bytes(kSentenceBytes, self.file)))

namespace {

constexpr size_t kSampleFields = 6;

struct TotalsMessage {
  CommandCounts counts{};
  uint64_t p99_us = counts.percentile_us(0.99);

  JSON_FIELDS(counts.commands, counts.errors, counts.unknown,
              named("longest_pause_us", counts.longest_us), p99_us)
};

struct TrafficMessage {
  TotalsMessage totals{};
  std::map<std::string, uint64_t> errors_by_kind{};
  std::vector<AffectedClient> worst{};
  std::vector<std::vector<uint64_t>> samples{};

  JSON_FIELDS(flatten(totals), at_most_bytes(kNameBytes / 4, errors_by_kind),
              omit_empty(at_most_items(TrafficRecord::kMaxClients, worst)), omit_empty(samples))
};

struct ReporterMessage {
  std::string name{};
  int64_t since_ms = 0;

  JSON_FIELDS(at_most_bytes(kNameBytes, name), since_ms)
};

struct ObservationsMessage {
  uint64_t number = 0;
  std::vector<ReporterMessage> reporters{};
  std::set<std::string> silent{};
  TotalsMessage total{};
  std::optional<common::JsonObject<TrafficMessage>> pools{};  ///< nullopt in a damaged message
  std::vector<ObservedEvent> events{};
  bool lacks_events = false;

  JSON_FIELDS(number, at_most_items(Observations::kMaxReporters, reporters),
              at_most_items(Observations::kMaxReporters, at_most_bytes(kNameBytes, silent)), total,
              at_most_items(Observations::kMaxPools, at_most_bytes(kNameBytes, pools)),
              at_most_items(Observations::kMaxEvents, events), lacks_events)
};

TrafficMessage message_of(const TrafficRecord& traffic) {
  TrafficMessage message{{traffic.total()}, traffic.errors_by_kind, traffic.worst};
  for (const auto& [begin_ms, end_ms, counts] : traffic.samples) {
    message.samples.push_back({static_cast<uint64_t>(begin_ms),
                               static_cast<uint64_t>(end_ms - begin_ms), counts.commands,
                               counts.errors, counts.unknown, counts.longest_us});
    for (const auto& [step, count] : counts.latencies) {
      message.samples.back().insert(message.samples.back().end(), {step, count});
    }
  }
  return message;
}

TrafficRecord traffic_of(const TrafficMessage& message) {
  TrafficRecord traffic;
  for (const std::vector<uint64_t>& fields : message.samples) {
    if (fields.size() < kSampleFields) continue;
    if (traffic.samples.size() == Observations::kMaxPoolSamples) break;
    TrafficSample sample{static_cast<int64_t>(fields[0]),
                         static_cast<int64_t>(fields[0] + std::max<uint64_t>(fields[1], 1)),
                         {fields[2], fields[3], fields[4], fields[5], {}}};
    for (size_t i = kSampleFields; i + 1 < fields.size(); i += 2) {
      sample.counts.latencies[static_cast<uint8_t>(fields[i])] = fields[i + 1];
    }
    traffic.add_sample(std::move(sample));
  }
  for (const auto& [kind, count] : message.errors_by_kind) traffic.add_errors(kind, count);
  for (const AffectedClient& client : message.worst) traffic.add_client(client);
  return traffic;
}

std::string encode_whole(const Observations& observations) {
  ObservationsMessage message{.number = observations.drill,
                              .silent = observations.silent,
                              .events = observations.events,
                              .lacks_events = observations.lacks_events};
  for (const auto& [name, since_ms] : observations.reporters) {
    message.reporters.push_back({name, since_ms});
  }
  CommandCounts total;
  auto& pools = message.pools.emplace();
  for (const auto& [name, traffic] : observations.pools) {
    total.add(traffic.total());
    pools.emplace_back(name, message_of(traffic));
  }
  message.total = {total};
  return common::write_json(message);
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
  auto message = common::read_json_loosely<ObservationsMessage>(text);
  if (!message.pools) return std::nullopt;
  Observations observations{.drill = message.number,
                            .silent = std::move(message.silent),
                            .lacks_events = message.lacks_events};
  for (const auto& [name, since_ms] : message.reporters) observations.reporters[name] = since_ms;
  for (const auto& [name, traffic] : *message.pools) observations.pools[name] = traffic_of(traffic);
  for (ObservedEvent& event : message.events) {
    if (event.seen.empty()) continue;
    std::ranges::stable_sort(event.seen, {}, &Occurrence::time_ms);
    event.last_ms = std::max(event.last_ms, event.seen.back().time_ms);
    observations.events.push_back(std::move(event));
  }
  std::ranges::stable_sort(observations.events, {}, &ObservedEvent::first_ms);
  observations.shorten();
  return observations;
}

}  // namespace quorate::drill
