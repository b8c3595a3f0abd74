#include "proxy/drill/record/observations.h"

#include <doctest/doctest.h>

#include <string>

#include "consensus/base/random.h"
#include "proxy/drill/record/collection.h"

namespace quorate::drill {
namespace {

constexpr int64_t kStart = 1'800'000'000'000;

TrafficSample sample_at(int64_t index, uint64_t commands, double latency_us = 300) {
  return {kStart + index * kSampleMs,
          kStart + (index + 1) * kSampleMs,
          {.commands = commands,
           .longest_us = static_cast<uint64_t>(latency_us),
           .latencies = {{latency_step(latency_us), commands}}}};
}

ObservedEvent event_of(const std::string& proxy, std::string kind, int64_t after_ms,
                       uint64_t epoch = 0) {
  return {.kind = std::move(kind),
          .pool = "p",
          .epoch = epoch,
          .seen = {{proxy, kStart + after_ms}},
          .last_ms = kStart + after_ms};
}

Observations observations_of(const std::string& proxy, uint64_t commands) {
  Observations observations{.drill = 7, .reporters = {{proxy, kStart}}};
  observations.pools["p"].add_sample(sample_at(0, commands));
  return observations;
}

TEST_CASE("a percentile is within a tenth of the true latency") {
  for (const double latency_us : {20.0, 333.0, 1500.0, 75'000.0, 9e6}) {
    CommandCounts counts = sample_at(0, 98, latency_us).counts;
    counts.add(sample_at(0, 2, latency_us * 10).counts);
    CHECK(static_cast<double>(counts.percentile_us(0.5)) ==
          doctest::Approx(latency_us).epsilon(0.1));
    CHECK(static_cast<double>(counts.percentile_us(0.99)) ==
          doctest::Approx(latency_us * 10).epsilon(0.1));
  }
  CHECK(CommandCounts{}.percentile_us(0.99) == 0);
}

TEST_CASE("a day of traffic keeps every count, and fine samples at both ends") {
  constexpr int64_t kSamplesOfADay = 24 * 3600 * 1000 / kSampleMs;
  constexpr int64_t kStride = 37;  // the other samples are empty
  TrafficRecord traffic;
  uint64_t commands = 0;
  for (int64_t i = 0; i < kSamplesOfADay; i += kStride, commands += 3) {
    traffic.add_sample(sample_at(i, 3));
    traffic.shorten(32);
  }
  CHECK(traffic.samples.size() <= 32);
  CHECK(traffic.samples.size() >= 16);
  CHECK(traffic.total().commands == commands);
  CHECK(traffic.samples.front() == sample_at(0, 3));
  CHECK(traffic.samples.back().end_ms - traffic.samples.back().begin_ms == kSampleMs);
}

TEST_CASE("the samples of proxies with different resolutions add up without overlap") {
  base::Random random(1);
  TrafficRecord sum;
  uint64_t commands = 0;
  for (size_t proxy = 0; proxy < 20; ++proxy) {
    TrafficRecord traffic;
    for (int64_t i = 0; i < 400; ++i) {
      if (random.below(3) == 0) traffic.add_sample(sample_at(i, 1));
    }
    commands += traffic.total().commands;
    traffic.shorten(40 + proxy);
    sum.add(traffic);
  }
  CHECK(sum.total().commands == commands);
  CHECK(sum.samples.size() >= 20);
  for (size_t i = 1; i < sum.samples.size(); ++i) {
    CHECK(sum.samples[i - 1].end_ms <= sum.samples[i].begin_ms);
  }
}

TEST_CASE("proxies that saw one event share it, and one proxy's two events stay two") {
  Observations observations;
  observations.add_event(event_of("a", "noticed", 52));
  observations.add_event(event_of("a", "noticed", 3000));
  observations.add_event(event_of("b", "noticed", 3010));
  observations.add_event(event_of("b", "noticed", 48));
  REQUIRE(observations.events.size() == 2);
  CHECK(observations.events[0].seen ==
        std::vector<Occurrence>{{"b", kStart + 48}, {"a", kStart + 52}});
  CHECK(observations.events[1].last_ms == kStart + 3010);
}

TEST_CASE("a ring's epoch is one event for any number of proxies, however late one hears of it") {
  Observations observations;
  for (int i = 0; i < 100; ++i) {
    observations.add_event(
        event_of(std::to_string(i), "ring_changed", i == 50 ? 90'000 : 200 - i, 18));
  }
  REQUIRE(observations.events.size() == 1);
  CHECK(observations.events[0].proxies == 100);
  CHECK(observations.events[0].first_ms() == kStart + 101);
  CHECK(observations.events[0].last_ms == kStart + 90'000);
  CHECK(observations.events[0].seen.size() == ObservedEvent::kMaxOccurrences);
}

TEST_CASE("the count of a failover's loss replaces its estimate, and the keys stay") {
  ObservedEvent estimate = event_of("a", "writes_lost", 9000);
  estimate.failover = 1;
  estimate.count = 100;
  ObservedEvent counted = event_of("b", "writes_lost", 5000);
  counted.failover = 1;
  counted.count = 2;
  counted.is_exact = true;
  counted.keys = {"k1", "k2"};
  for (const auto& [first, second] : {std::pair(estimate, counted), std::pair(counted, estimate)}) {
    Observations observations;
    observations.add_event(first);
    observations.add_event(second);
    REQUIRE(observations.events.size() == 1);
    CHECK(observations.events[0].count == 2);
    CHECK(observations.events[0].keys.size() == 2);
  }
}

TEST_CASE("a flood of one kind of event leaves the rare kinds") {
  Observations observations;
  for (int i = 0; i < 3000; ++i) observations.events.push_back(event_of("a", "noticed", i));
  observations.events.push_back(event_of("a", "in_use", 5000));
  observations.shorten();
  CHECK(observations.events.size() <= Observations::kMaxEvents);
  CHECK(observations.events.back().kind == "in_use");
  CHECK(observations.lacks_events);
}

TEST_CASE("observations survive a round trip through JSON") {
  Observations observations = observations_of("a", 10);
  observations.silent = {"z"};
  observations.pools["p"].add_errors("timeout", 2);
  observations.pools["p"].add_client({"a", "10.0.0.1:5", "app", 1, 2, 3, 4});
  observations.add_event(event_of("a", "ring_changed", 5, 3));
  CHECK(decode_observations(encode(observations)) == observations);
}

TEST_CASE("observations of 256 pools give up detail to fit, and keep their totals") {
  Observations observations;
  for (size_t pool = 0; pool < Observations::kMaxPools; ++pool) {
    for (int64_t i = 0; i < 20; ++i) {
      observations.pools["pool" + std::to_string(pool)].add_sample(sample_at(i, 5));
    }
  }
  observations.shorten();
  const std::string text = encode(observations, 64'000);
  CHECK(text.size() <= 64'000);
  const Observations decoded = decode_observations(text).value_or(Observations{});
  CHECK(decoded.pools.size() == Observations::kMaxPools);
  for (const auto& [name, traffic] : decoded.pools) CHECK(traffic.total().commands == 100);
}

TEST_CASE("hostile bytes are refused, or give bounded observations") {
  std::string wide = R"({"pools":{"p":{})";
  for (int i = 0; i < 1000; ++i) wide += ",\"" + std::to_string(i) + "\":0";
  for (const std::string& text : {std::string(), std::string("[]"), std::string(R"({"pools":3})"),
                                  std::string(100'000, '['), wide + "}}"}) {
    CHECK_FALSE(decode_observations(text));
  }
  const Observations odd =
      decode_observations(R"({"number":-1,"reporters":[1,{"name":2}],"events":[{"seen":[]},4],
        "pools":{"q":5,"p":{"errors_by_kind":[1],"samples":[1,[1],[1e99,-1,"x",{},[],null,999,1,2],
        [18446744073709551615,18446744073709551615,18446744073709551615,0,0,0]]}}})")
          .value_or(Observations{});
  CHECK(odd.events.empty());
  CHECK(odd.pools.at("p").total().commands == uint64_t{1} << 53);
}

TEST_CASE("a collection counts each proxy once, and names those that are silent") {
  Collection collection(7, {"a", "b", "c"}, false);
  collection.on_observations("a", true, encode(observations_of("a", 10)));
  collection.on_observations("a", true, encode(observations_of("a", 10)));
  collection.on_observations("sidecar", true, encode(observations_of("sidecar", 5)));
  collection.on_observations("b", true, "damaged");
  Observations of_another_drill = observations_of("c", 1000);
  of_another_drill.drill = 6;
  collection.on_observations("c", true, encode(of_another_drill));
  CHECK(collection.result().pools.at("p").total().commands == 15);
  CHECK(collection.result().silent == std::set<std::string>{"b", "c"});
}

TEST_CASE("a proxy speaks only for itself, and an untrusted one cannot claim lost writes") {
  Collection collection(7, {"a", "x"}, false);
  collection.on_observations("x", false, encode(observations_of("a", 10)));
  CHECK(collection.missing().size() == 2);
  Observations forged = observations_of("x", 1);
  forged.events = {event_of("a", "noticed", 1), event_of("x", "writes_lost", 2)};
  collection.on_observations("x", false, encode(forged));
  CHECK(collection.result().events == std::vector{event_of("x", "noticed", 1)});
}

}  // namespace
}  // namespace quorate::drill
