// What a proxy knows of a drill, from maps and gossip messages in any order.
#include "proxy/drill/api/drill_state.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <chrono>

#include "backends/wire/acl.h"
#include "consensus/cluster/cluster_change.h"

namespace quorate::drill {
namespace {

using namespace std::chrono_literals;

/// A cluster in which drill 1 runs for a minute.
struct DrilledCluster {
  DrilledCluster() {
    agree(cluster::RaiseVersion{3});
    agree(cluster::BeginDrill{{1, 1}, 0, 60'000, control::lease_text({.title = "t", .by = "ann"})});
  }
  void agree(const cluster::Change& change) {
    REQUIRE(cluster::apply(map, map.index + 1, change).ok());
  }
  void add_fault() { agree(cluster::BeginFault{{2, map.index}, map.last_drill, 1000, "f"}); }
  DrillState drill_state() const {
    DrillState one;
    one.on_map(map, now);
    one.on_alive();
    return one;
  }
  void pass(DrillState& one, base::Duration time) {
    for (const base::Instant end = now + time; now < end;) one.on_time(now += 100ms);
  }

  cluster::ClusterMap map;
  base::Instant now{};
};

TEST_CASE_FIXTURE(DrilledCluster,
                  "maps and gossip messages lead to the same faults in every order") {
  add_fault();
  const cluster::ClusterMap early = map;
  const DrillGossip first = drill_state().gossip();
  DrillState lifter = drill_state();
  lifter.lift();
  add_fault();
  const DrillGossip second = drill_state().gossip();
  std::array steps{0, 1, 2, 3};
  do {
    DrillState one;
    for (const int step : steps) {
      if (step == 0) one.on_map(early, now);
      if (step == 1) one.on_gossip(first, now);
      if (step == 2) one.on_gossip(lifter.gossip(), now);
      if (step == 3) one.on_gossip(second, now);
    }
    one.on_alive();
    REQUIRE(one.faults().size() == 1);
    CHECK(one.faults().begin()->second == map.leases.rbegin()->second);
    CHECK(one.take_events().size() == 1);
    CHECK(one.take_news());
    one.on_gossip(second, now);
    CHECK_FALSE(one.take_news());
  } while (std::ranges::next_permutation(steps).found);
}

TEST_CASE_FIXTURE(DrilledCluster,
                  "an old gossip message does not bring back what the map has ended") {
  add_fault();
  DrillState one = drill_state();
  const DrillGossip old = one.gossip();
  agree(cluster::EndLease{map.leases.rbegin()->first, true});
  one.on_map(map, now);
  one.on_gossip(old, now);
  CHECK(one.faults().empty());
}

TEST_CASE_FIXTURE(DrilledCluster, "a stop is final while the map still has the drill") {
  DrillState stopper = drill_state();
  stopper.end("stopped by bob");
  DrillState one = drill_state();
  one.on_gossip(stopper.gossip(), now);
  add_fault();
  one.on_map(map, now);
  CHECK_FALSE(one.running());
  CHECK(one.faults().empty());
  const auto events = one.take_events();
  REQUIRE(events.size() == 2);
  CHECK(events[1].drill.by == "ann");
  CHECK(events[1].ending == "stopped by bob");

  agree(cluster::EndDrill{1, "stopped by bob"});
  agree(cluster::BeginDrill{{1, 2}, 0, 60'000, "unreadable"});
  one.on_map(map, now);
  one.on_gossip(stopper.gossip(), now);
  CHECK(one.running() ==
        control::RunningDrill{.number = 2,
                              .nonce = {1, 2},
                              .secret_hash = wire::sha256_hex(control::drill_secret({1, 2}, {}))});
}

TEST_CASE_FIXTURE(DrilledCluster, "a drill that was over before the start is no event") {
  const cluster::ClusterMap replayed = map;
  agree(cluster::EndDrill{1, "finished"});
  DrillState one = drill_state();
  one.on_map(replayed, now);
  CHECK(one.take_events().empty());
}

TEST_CASE_FIXTURE(DrilledCluster, "only a proxy that has started late awaits a heartbeat") {
  DrillState early;
  early.on_map({}, now);
  add_fault();
  early.on_map(map, now);
  CHECK(early.faults().size() == 1);

  DrillState late;
  late.on_map(map, now);
  DrillGossip heard = early.gossip();
  late.on_gossip(heard, now);
  CHECK(late.running());
  CHECK(late.faults().empty());
  heard.is_alive = true;
  late.on_gossip(heard, now);
  CHECK(late.faults().size() == 1);
}

TEST_CASE_FIXTURE(DrilledCluster, "silence ends the faults here for good, and tells nobody") {
  add_fault();
  DrillState one = drill_state();
  pass(one, 9s);
  one.on_alive();
  one.on_time(now += 30s);  // the process was paused
  pass(one, 8s);
  CHECK(one.faults().size() == 1);
  one.take_news();
  pass(one, 1s);
  CHECK(one.is_silent());
  CHECK_FALSE(one.take_news());
  DrillGossip alive = drill_state().gossip();
  alive.is_alive = true;
  one.on_gossip(alive, now);
  CHECK_FALSE(one.is_silent());
  CHECK(one.faults().empty());
  pass(one, 12s);
  CHECK(one.gossip().ending == cluster::kDrillExpired);
}

TEST_CASE_FIXTURE(DrilledCluster, "after a forced recovery a number may belong to a new drill") {
  DrillState one = drill_state();
  one.end("finished");
  agree(cluster::Recover{.generation = 2});
  one.on_map(map, now);
  CHECK(one.running());
}

TEST_CASE_FIXTURE(DrilledCluster,
                  "a gossip message survives its bytes, and an unsound one is refused") {
  add_fault();
  DrillGossip gossip = drill_state().gossip();
  const std::string bytes = encode(gossip);
  CHECK(decode_gossip(bytes) == gossip);
  for (size_t size = 0; size < bytes.size(); ++size) {
    CHECK_FALSE(decode_gossip(bytes.substr(0, size)));
  }
  gossip.leases.erase(gossip.leases.begin());
  CHECK_FALSE(decode_gossip(encode(gossip)));
}

}  // namespace
}  // namespace quorate::drill
