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

  Watcher() { detector.follow(map, now); }
  /// Waits for the next order.
  ProbeOrder next() {
    while (true) {
      detector.on_time(now);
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
  CHECK(watcher.detector.take_news().size() == 1);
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
