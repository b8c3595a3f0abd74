// The scheduling of a voter's probes, and the counting of their results.
#include "consensus/group/detector.h"

#include "consensus/group/local_health.h"
#include "tests/unit/consensus/cluster/maps.h"

namespace quorate::group {
namespace {

using namespace std::chrono_literals;

struct Watcher {
  cluster::ClusterMap map = cluster::map_with_pool(cluster::OnEject::kKeep, "-");
  Detector detector{1};
  Instant now{1s};
  size_t news = 0;

  Watcher() { detector.follow(map, now); }
  /// Waits for the next order.
  ProbeOrder next() {
    while (true) {
      detector.on_time(now);
      news += detector.take_news(now).size();
      const auto orders = detector.take_orders();
      if (!orders.empty()) return orders.front();
      REQUIRE(detector.next_deadline() != base::kNever);
      now = std::max(now, detector.next_deadline());
    }
  }
  void answer(const ProbeOrder& order, bool answered) {
    detector.on_result({.probe = order.probe, .answered = answered}, now);
  }
  ProbeSummary summary() const { return detector.summaries(now).front(); }
};

TEST_CASE("probes are an interval apart, and each failure and each answer begins a new count") {
  Watcher watcher;
  ProbeOrder order = watcher.next();
  CHECK(watcher.now <= Instant{1s} + 200ms);
  for (uint32_t i = 1; i < 4; ++i) {
    watcher.answer(order, false);
    CHECK(watcher.summary().failures == i);
    const Instant before = watcher.now;
    order = watcher.next();
    CHECK(watcher.now == before + 200ms);
  }
  watcher.answer(order, true);
  CHECK(watcher.summary().failures == 0);
  CHECK(watcher.summary().answers == 1);
  CHECK(watcher.news == 1);
}

TEST_CASE("a voter whose timers are often late needs more failures to accuse a backend") {
  Watcher watcher;
  LocalHealth health;
  health.on_delay(1h, watcher.now);
  for (int i = 0; i < 100; ++i) health.on_delay(5ms, watcher.now);
  CHECK(health.multiplier(watcher.now) == 1);
  CHECK_FALSE(health.is_overloaded(watcher.now));
  for (int i = 0; i < 100; ++i) health.on_delay(80ms, watcher.now);
  CHECK(health.multiplier(watcher.now) == 7);
  CHECK(health.multiplier(watcher.now + 11s) == 1);
  CHECK(health.is_overloaded(watcher.now + 9s));
  CHECK_FALSE(health.is_overloaded(watcher.now + 11s));

  watcher.detector.set_multiplier(7);
  for (uint32_t i = 1; i <= 14; ++i) {
    watcher.answer(watcher.next(), false);
    CHECK(watcher.summary().failures == i / 7);
  }
}

TEST_CASE("a probe without an answer fails at its deadline, and a late answer changes nothing") {
  Watcher watcher;
  const ProbeOrder order = watcher.next();
  watcher.now = order.deadline;
  watcher.detector.on_time(watcher.now);
  CHECK(watcher.summary().failures == 1);
  watcher.answer(order, true);
  CHECK(watcher.summary().failures == 1);
}

TEST_CASE("an undecided probe is no evidence, also if it is told late") {
  Watcher watcher;
  watcher.answer(watcher.next(), true);
  const uint64_t prompt = watcher.next().probe;
  watcher.detector.on_result({.probe = prompt, .undecided = true}, watcher.now);
  CHECK(watcher.summary().failures == 0);
  CHECK(watcher.summary().answers == 1);
  CHECK(watcher.summary().age == 200ms);
  const uint64_t late = watcher.next().probe;
  watcher.next();
  watcher.detector.on_result({.probe = late, .undecided = true}, watcher.now);
  CHECK(watcher.summary().failures == 0);
}

TEST_CASE("traffic that fails brings the next probe forward, but not again and again") {
  Watcher watcher;
  watcher.answer(watcher.next(), true);
  const Instant before = watcher.now;
  watcher.now += 20ms;
  watcher.detector.on_traffic(BackendSerial{1}, watcher.now);
  watcher.answer(watcher.next(), true);
  CHECK(watcher.now == before + 50ms);
  CHECK(watcher.summary().failures == 0);
}

TEST_CASE("of 1,000 backends only those that wait for a decision are probed at the full rate") {
  Watcher watcher;
  for (uint32_t number = 2; number <= 1000; ++number) {
    watcher.map.backends[BackendSerial{number}] = watcher.map.backends.begin()->second;
  }
  const BackendSerial failing{7};
  const BackendSerial returning{8};
  const BackendSerial dead{9};
  watcher.map.backends.at(returning).state = cluster::BackendState::kEjected;
  watcher.map.backends.at(dead).state = cluster::BackendState::kEjected;
  watcher.detector.follow(watcher.map, watcher.now);
  std::map<BackendSerial, uint32_t> probes;
  const auto run_for_ten_seconds = [&](auto answers) {
    probes.clear();
    uint32_t all = 0;
    for (const Instant end = watcher.now + 10s; watcher.now < end;) {
      watcher.detector.on_time(watcher.now);
      for (const ProbeOrder& order : watcher.detector.take_orders()) {
        ++all;
        ++probes[order.backend];
        watcher.answer(order, answers(order.backend));
      }
      watcher.detector.take_news(watcher.now);
      watcher.now = std::max(watcher.now, watcher.detector.next_deadline());
    }
    return all;
  };
  CHECK(run_for_ten_seconds([&](BackendSerial one) { return one != failing && one != dead; }) <
        10'200);
  CHECK(probes.size() == 1000);
  CHECK(probes.at(BackendSerial{1000}) >= 9);
  CHECK(probes.at(dead) <= 10);
  CHECK(probes.at(failing) >= 40);
  CHECK(probes.at(returning) >= 40);

  CHECK(run_for_ten_seconds([](BackendSerial) { return false; }) <= 25'100);
  CHECK(probes.at(BackendSerial{1000}) >= 20);
}

TEST_CASE("a backend that is removed or moved is not probed as the one it was") {
  Watcher watcher;
  const ProbeOrder order = watcher.next();
  watcher.map.backends.at(BackendSerial{1}).spec.address = "elsewhere:1";
  watcher.detector.follow(watcher.map, watcher.now);
  watcher.answer(order, false);
  CHECK(watcher.detector.summaries(watcher.now).empty());
}

}  // namespace
}  // namespace quorate::group
