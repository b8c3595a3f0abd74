#include "proxy/drill/record/testimony.h"

#include <doctest/doctest.h>

#include <string>

#include "consensus/base/random.h"
#include "proxy/drill/record/hearing.h"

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

SeenEvent event_of(const std::string& proxy, std::string kind, int64_t after_ms,
                   uint64_t epoch = 0) {
  return {.kind = std::move(kind),
          .pool = "p",
          .epoch = epoch,
          .seen = {{proxy, kStart + after_ms}},
          .last_ms = kStart + after_ms};
}

Testimony testimony_of(const std::string& proxy, uint64_t commands) {
  Testimony testimony{.drill = 7, .witnesses = {{proxy, kStart}}};
  testimony.pools["p"].add_sample(sample_at(0, commands));
  return testimony;
}

TEST_CASE("a percentile is within a tenth of the true latency") {
  for (const double latency_us : {20.0, 333.0, 1500.0, 75'000.0, 9e6}) {
    Tally tally = sample_at(0, 98, latency_us).tally;
    tally.add(sample_at(0, 2, latency_us * 10).tally);
    CHECK(static_cast<double>(tally.percentile_us(0.5)) ==
          doctest::Approx(latency_us).epsilon(0.1));
    CHECK(static_cast<double>(tally.percentile_us(0.99)) ==
          doctest::Approx(latency_us * 10).epsilon(0.1));
  }
  CHECK(Tally{}.percentile_us(0.99) == 0);
}

TEST_CASE("a day of traffic keeps every count, and fine samples at both ends") {
  constexpr int64_t kSamplesOfADay = 24 * 3600 * 1000 / kSampleMs;
  constexpr int64_t kStride = 37;  // the other samples are empty
  Traffic traffic;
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
  Traffic sum;
  uint64_t commands = 0;
  for (size_t proxy = 0; proxy < 20; ++proxy) {
    Traffic traffic;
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
  Testimony testimony;
  testimony.add_event(event_of("a", "noticed", 52));
  testimony.add_event(event_of("a", "noticed", 3000));
  testimony.add_event(event_of("b", "noticed", 3010));
  testimony.add_event(event_of("b", "noticed", 48));
  REQUIRE(testimony.events.size() == 2);
  CHECK(testimony.events[0].seen == std::vector<Sighting>{{"b", kStart + 48}, {"a", kStart + 52}});
  CHECK(testimony.events[1].last_ms == kStart + 3010);
}

TEST_CASE("a ring's epoch is one event for any number of proxies, however late one hears of it") {
  Testimony testimony;
  for (int i = 0; i < 100; ++i) {
    testimony.add_event(
        event_of(std::to_string(i), "ring_changed", i == 50 ? 90'000 : 200 - i, 18));
  }
  REQUIRE(testimony.events.size() == 1);
  CHECK(testimony.events[0].proxies == 100);
  CHECK(testimony.events[0].first_ms() == kStart + 101);
  CHECK(testimony.events[0].last_ms == kStart + 90'000);
  CHECK(testimony.events[0].seen.size() == SeenEvent::kMostSightings);
}

TEST_CASE("the count of a failover's loss replaces its estimate, and the keys stay") {
  SeenEvent estimate = event_of("a", "writes_lost", 9000);
  estimate.failover = 1;
  estimate.count = 100;
  SeenEvent counted = event_of("b", "writes_lost", 5000);
  counted.failover = 1;
  counted.count = 2;
  counted.is_exact = true;
  counted.keys = {"k1", "k2"};
  for (const auto& [first, second] : {std::pair(estimate, counted), std::pair(counted, estimate)}) {
    Testimony testimony;
    testimony.add_event(first);
    testimony.add_event(second);
    REQUIRE(testimony.events.size() == 1);
    CHECK(testimony.events[0].count == 2);
    CHECK(testimony.events[0].keys.size() == 2);
  }
}

TEST_CASE("a flood of one kind of event leaves the rare kinds") {
  Testimony testimony;
  for (int i = 0; i < 3000; ++i) testimony.events.push_back(event_of("a", "noticed", i));
  testimony.events.push_back(event_of("a", "in_use", 5000));
  testimony.shorten();
  CHECK(testimony.events.size() <= Testimony::kMostEvents);
  CHECK(testimony.events.back().kind == "in_use");
  CHECK(testimony.lacks_events);
}

TEST_CASE("a testimony is the same after its journey as JSON") {
  Testimony testimony = testimony_of("a", 10);
  testimony.silent = {"z"};
  testimony.pools["p"].add_errors("timeout", 2);
  testimony.pools["p"].add_client({"a", "10.0.0.1:5", "app", 1, 2, 3, 4});
  testimony.add_event(event_of("a", "ring_changed", 5, 3));
  CHECK(decode_testimony(encode(testimony)) == testimony);
}

TEST_CASE("a testimony of 256 pools gives up detail to fit, and keeps its totals") {
  Testimony testimony;
  for (size_t pool = 0; pool < Testimony::kMostPools; ++pool) {
    for (int64_t i = 0; i < 20; ++i) {
      testimony.pools["pool" + std::to_string(pool)].add_sample(sample_at(i, 5));
    }
  }
  testimony.shorten();
  const std::string text = encode(testimony, 64'000);
  CHECK(text.size() <= 64'000);
  const Testimony decoded = decode_testimony(text).value_or(Testimony{});
  CHECK(decoded.pools.size() == Testimony::kMostPools);
  for (const auto& [name, traffic] : decoded.pools) CHECK(traffic.total().commands == 100);
}

TEST_CASE("hostile bytes are no testimony, or a bounded one") {
  std::string wide = R"({"pools":{"p":{})";
  for (int i = 0; i < 1000; ++i) wide += ",\"" + std::to_string(i) + "\":0";
  for (const std::string& text : {std::string(), std::string("[]"), std::string(R"({"pools":3})"),
                                  std::string(100'000, '['), wide + "}}"}) {
    CHECK_FALSE(decode_testimony(text));
  }
  const Testimony odd =
      decode_testimony(R"({"number":-1,"witnesses":[1,{"name":2}],"events":[{"seen":[]},4],
        "pools":{"q":5,"p":{"errors_by_kind":[1],"samples":[1,[1],[1e99,-1,"x",{},[],null,999,1,2],
        [18446744073709551615,18446744073709551615,18446744073709551615,0,0,0]]}}})")
          .value_or(Testimony{});
  CHECK(odd.events.empty());
  CHECK(odd.pools.at("p").total().commands == uint64_t{1} << 53);
}

TEST_CASE("a hearing counts each proxy once, and names those that are silent") {
  Hearing hearing(7, {"a", "b", "c"}, false);
  hearing.on_testimony("a", true, encode(testimony_of("a", 10)));
  hearing.on_testimony("a", true, encode(testimony_of("a", 10)));
  hearing.on_testimony("sidecar", true, encode(testimony_of("sidecar", 5)));
  hearing.on_testimony("b", true, "damaged");
  Testimony of_another_drill = testimony_of("c", 1000);
  of_another_drill.drill = 6;
  hearing.on_testimony("c", true, encode(of_another_drill));
  CHECK(hearing.result().pools.at("p").total().commands == 15);
  CHECK(hearing.result().silent == std::set<std::string>{"b", "c"});
}

TEST_CASE("a proxy speaks only for itself, and an untrusted one cannot claim lost writes") {
  Hearing hearing(7, {"a", "x"}, false);
  hearing.on_testimony("x", false, encode(testimony_of("a", 10)));
  CHECK(hearing.missing().size() == 2);
  Testimony forged = testimony_of("x", 1);
  forged.events = {event_of("a", "noticed", 1), event_of("x", "writes_lost", 2)};
  hearing.on_testimony("x", false, encode(forged));
  CHECK(hearing.result().events == std::vector{event_of("x", "noticed", 1)});
}

}  // namespace
}  // namespace quorate::drill
