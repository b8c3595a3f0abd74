// What a proxy knows of a drill, from maps and bulletins in any order.
#include "proxy/drill/api/docket.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <chrono>

#include "consensus/cluster/cluster_change.h"

namespace quorate::drill {
namespace {

using namespace std::chrono_literals;

/// A cluster in which drill 1 runs for a minute.
struct DrilledCluster {
  DrilledCluster() {
    agree(cluster::RaiseRules{3});
    agree(cluster::BeginDrill{{1, 1}, 0, 60'000, control::lease_text({.title = "t", .by = "ann"})});
  }
  void agree(const cluster::Change& change) {
    REQUIRE(cluster::apply(map, map.index + 1, change).ok());
  }
  void add_fault() { agree(cluster::BeginFault{{2, map.index}, map.last_drill, 1000, "f"}); }
  Docket docket() const {
    Docket one;
    one.on_map(map, now);
    one.on_alive();
    return one;
  }
  void pass(Docket& one, base::Duration time) {
    for (const base::Instant end = now + time; now < end;) one.on_time(now += 100ms);
  }

  cluster::ClusterMap map;
  base::Instant now{};
};

TEST_CASE_FIXTURE(DrilledCluster, "maps and bulletins lead to the same faults in every order") {
  add_fault();
  const cluster::ClusterMap early = map;
  const Bulletin first = docket().bulletin();
  Docket lifter = docket();
  lifter.lift();
  add_fault();
  const Bulletin second = docket().bulletin();
  std::array steps{0, 1, 2, 3};
  do {
    Docket one;
    for (const int step : steps) {
      if (step == 0) one.on_map(early, now);
      if (step == 1) one.on_bulletin(first, now);
      if (step == 2) one.on_bulletin(lifter.bulletin(), now);
      if (step == 3) one.on_bulletin(second, now);
    }
    one.on_alive();
    REQUIRE(one.faults().size() == 1);
    CHECK(one.faults().begin()->second == map.leases.rbegin()->second);
    CHECK(one.take_events().size() == 1);
    CHECK(one.take_news());
    one.on_bulletin(second, now);
    CHECK_FALSE(one.take_news());
  } while (std::ranges::next_permutation(steps).found);
}

TEST_CASE_FIXTURE(DrilledCluster, "an old bulletin does not bring back what the map has ended") {
  add_fault();
  Docket one = docket();
  const Bulletin old = one.bulletin();
  agree(cluster::EndLease{map.leases.rbegin()->first, true});
  one.on_map(map, now);
  one.on_bulletin(old, now);
  CHECK(one.faults().empty());
}

TEST_CASE_FIXTURE(DrilledCluster, "a stop is final while the map still has the drill") {
  Docket stopper = docket();
  stopper.end("stopped by bob");
  Docket one = docket();
  one.on_bulletin(stopper.bulletin(), now);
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
  one.on_bulletin(stopper.bulletin(), now);
  CHECK(one.running() == control::RunningDrill{.number = 2, .secret = {1, 2}});
}

TEST_CASE_FIXTURE(DrilledCluster, "a drill that was over before the start is no event") {
  const cluster::ClusterMap replayed = map;
  agree(cluster::EndDrill{1, "finished"});
  Docket one = docket();
  one.on_map(replayed, now);
  CHECK(one.take_events().empty());
}

TEST_CASE_FIXTURE(DrilledCluster, "only a proxy that has started late awaits a sign of life") {
  Docket early;
  early.on_map({}, now);
  add_fault();
  early.on_map(map, now);
  CHECK(early.faults().size() == 1);

  Docket late;
  late.on_map(map, now);
  Bulletin heard = early.bulletin();
  late.on_bulletin(heard, now);
  CHECK(late.running());
  CHECK(late.faults().empty());
  heard.is_alive = true;
  late.on_bulletin(heard, now);
  CHECK(late.faults().size() == 1);
}

TEST_CASE_FIXTURE(DrilledCluster, "silence ends the faults here for good, and tells nobody") {
  add_fault();
  Docket one = docket();
  pass(one, 9s);
  one.on_alive();
  one.on_time(now += 30s);  // the process was paused
  pass(one, 8s);
  CHECK(one.faults().size() == 1);
  one.take_news();
  pass(one, 1s);
  CHECK(one.is_silent());
  CHECK_FALSE(one.take_news());
  Bulletin alive = docket().bulletin();
  alive.is_alive = true;
  one.on_bulletin(alive, now);
  CHECK_FALSE(one.is_silent());
  CHECK(one.faults().empty());
  pass(one, 12s);
  CHECK(one.bulletin().ending == cluster::kDrillExpired);
}

TEST_CASE_FIXTURE(DrilledCluster, "after a forced recovery a number may belong to a new drill") {
  Docket one = docket();
  one.end("finished");
  agree(cluster::Recover{.generation = 2});
  one.on_map(map, now);
  CHECK(one.running());
}

TEST_CASE_FIXTURE(DrilledCluster, "a bulletin survives its bytes, and an unsound one is refused") {
  add_fault();
  Bulletin bulletin = docket().bulletin();
  const std::string bytes = encode(bulletin);
  CHECK(decode_bulletin(bytes) == bulletin);
  for (size_t size = 0; size < bytes.size(); ++size) {
    CHECK_FALSE(decode_bulletin(bytes.substr(0, size)));
  }
  bulletin.leases.erase(bulletin.leases.begin());
  CHECK_FALSE(decode_bulletin(encode(bulletin)));
}

}  // namespace
}  // namespace quorate::drill
