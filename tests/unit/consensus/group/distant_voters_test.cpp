// Who owns the slots of a pool while the voters are at different distances from its servers.
#include "consensus/group/distant_voters.h"

#include <set>

#include "consensus/base/random.h"
#include "consensus/cluster/pool_access.h"
#include "consensus/cluster/replica_table.h"
#include "consensus/group/detector.h"
#include "tests/unit/consensus/cluster/quorum_maps.h"

namespace quorate::group {
namespace {

using namespace std::chrono_literals;
using Ids = std::set<uint64_t>;

/// The voters 1, 2 and 3, which hand their slots over at once.
struct DistantFleet {
  cluster::ClusterMap map;
  DistantVoters leader;
  Instant now{};
  std::map<uint64_t, Duration> times{{1, 1ms}, {2, 1ms}, {3, 70ms}};
  uint64_t nonce = 0;

  DistantFleet() {
    cluster::done(map, cluster::RaiseVersion{4});
    raft::Configuration configuration;
    for (uint64_t id = 1; id <= 3; ++id) {
      configuration.voters.push_back(MemberId{id});
      configuration.addresses[MemberId{id}] = "m:" + std::to_string(id);
    }
    cluster::apply(map, map.index + 1, configuration);
    for (uint64_t id = 1; id <= 3; ++id) start(id);
    cluster::done(map, cluster::pool_of(3));
  }

  void start(uint64_t id) {
    cluster::OpenSession open = cluster::session(++nonce, "m" + std::to_string(id));
    open.member = MemberId{id};
    cluster::done(map, open);
  }
  SessionId session_of(uint64_t id) const {
    for (const auto& [session, state] : map.sessions) {
      if (state.member == MemberId{id}) return session;
    }
    return {};
  }
  void kill(uint64_t id) {
    cluster::done(map, cluster::EndSession{session_of(id), cluster::SessionEnd::kLost});
  }
  const cluster::Pool& pool() const { return cluster::store(map); }
  /// Returns the number of changes.
  int run(int seconds) {
    int changes = 0;
    for (int i = 0; i < seconds; ++i) {
      now += 1s;
      for (const auto& [id, time] : times)
        leader.on_report(MemberId{id}, {{{pool().serial, time}}}, now);
      const auto change = leader.step(map, now);
      if (!change) continue;
      cluster::done(map, *change);
      ++changes;
      for (const auto& [id, session] : std::map(map.sessions)) {
        if (has_slots_to_hand_over(map, pool(), id)) cluster::done(map, cluster::HandOverSlots{id});
      }
    }
    return changes;
  }
  Ids owners() const {
    Ids found;
    for (const auto& run : pool().slots) found.insert(number(map.sessions.at(run.owner).member));
    return found;
  }
};

TEST_CASE("a distant voter leaves its slots to the others, and gets the same ones back") {
  DistantFleet fleet;
  const auto before = fleet.pool().slots;
  CHECK(fleet.run(5) == 0);
  CHECK(fleet.run(100) == 1);
  CHECK(fleet.owners() == Ids{1, 2});
  fleet.times[3] = 1ms;
  CHECK(fleet.run(30) == 0);
  CHECK(fleet.run(100) == 1);
  CHECK(fleet.pool().slots == before);
}

TEST_CASE("voters in the zones of one region, or all far away, share the slots") {
  DistantFleet fleet;
  fleet.times = {{1, 50us}, {2, 1500us}, {3, 4ms}};
  CHECK(fleet.run(100) == 0);
  fleet.times = {{1, 60ms}, {2, 70ms}, {3, 110ms}};
  CHECK(fleet.run(100) == 0);
}

TEST_CASE("a time that swings around a limit moves the slots at most once") {
  for (const Duration limit : {4500us, 7000us}) {
    DistantFleet fleet;
    base::Random random(1);
    int changes = 0;
    for (int i = 0; i < 100; ++i) {
      fleet.times[3] = limit + Duration(random.between(-2'000'000, 2'000'000));
      changes += fleet.run(40);
    }
    CHECK(changes <= 1);
  }
}

TEST_CASE("a voter that is slow for some seconds again and again keeps its slots") {
  DistantFleet fleet;
  for (int i = 0; i < 10; ++i) {
    fleet.times[3] = 70ms;
    CHECK(fleet.run(4) == 0);
    fleet.times[3] = 1ms;
    CHECK(fleet.run(1) == 0);
  }
}

TEST_CASE("a voter stays distant under a new leader, and after its own restart") {
  DistantFleet fleet;
  REQUIRE(fleet.run(10) == 1);
  fleet.leader = {};
  fleet.times.erase(3);
  fleet.start(3);
  CHECK(fleet.run(100) == 0);
  CHECK(fleet.owners() == Ids{1, 2});
}

TEST_CASE("a distant voter is the last candidate, and owns slots only while no other voter can") {
  DistantFleet fleet;
  REQUIRE(fleet.run(10) == 1);
  const auto table = cluster::ReplicaTable::build(fleet.map, fleet.pool());
  std::vector<SessionId> candidates;
  for (uint16_t slot = 0; slot < 100; ++slot) {
    table->candidates(slot, candidates);
    CHECK(candidates.front() == table->slot(slot).owner);
    CHECK(candidates.back() == fleet.session_of(3));
  }
  fleet.kill(1);
  CHECK(fleet.owners() == Ids{2});
  cluster::done(fleet.map, cluster::ExcludeOwners{fleet.pool().serial, {fleet.session_of(2)}});
  CHECK(fleet.owners() == Ids{3});
  CHECK_FALSE(has_slots_to_hand_over(fleet.map, fleet.pool(), fleet.session_of(3)));
  CHECK(fleet.run(100) == 0);
  fleet.start(1);
  CHECK(fleet.owners() == Ids{1});
}

TEST_CASE("the slots follow servers that move to the distant voter, in one change") {
  DistantFleet fleet;
  REQUIRE(fleet.run(10) == 1);
  fleet.times = {{1, 70ms}, {2, 70ms}, {3, 1ms}};
  CHECK(fleet.run(100) == 1);
  CHECK(fleet.owners() == Ids{3});
}

TEST_CASE("each pool has its own distant voters") {
  DistantFleet fleet;
  cluster::DefinePool other = cluster::pool_of(3);
  other.spec.name = "other";
  for (cluster::BackendSpec& backend : other.backends) backend.address += "0";
  cluster::done(fleet.map, other);
  const cluster::PoolSerial serial = fleet.map.find_pool("other")->serial;
  for (int i = 0; i < 10; ++i) {
    fleet.now += 1s;
    fleet.leader.on_report(MemberId{1}, {{{fleet.pool().serial, 1ms}, {serial, 70ms}}}, fleet.now);
    fleet.leader.on_report(MemberId{3}, {{{fleet.pool().serial, 70ms}, {serial, 1ms}}}, fleet.now);
    if (const auto change = fleet.leader.step(fleet.map, fleet.now))
      cluster::done(fleet.map, *change);
  }
  CHECK(fleet.pool().distant_voters == std::vector{MemberId{3}});
  CHECK(fleet.map.pools.at(serial).distant_voters == std::vector{MemberId{1}});
}

TEST_CASE("a voter's distance is its shortest recent round trip to a majority of the replicas") {
  const cluster::ClusterMap map = cluster::map_of(3);
  Detector detector(1);
  Instant now{1s};
  detector.follow(map, now);
  const auto probe = [&](int rounds, const std::vector<std::optional<Duration>>& times) {
    for (int i = 0; i < rounds; ++i) {
      detector.on_time(now += 200ms);
      for (const ProbeOrder& order : detector.take_orders()) {
        const auto time = times.at(number(order.backend) - 1);
        detector.on_result(
            {.probe = order.probe, .answered = time.has_value(), .round_trip_time = time}, now);
      }
    }
    return detector.round_trip_time(cluster::store(map));
  };
  CHECK_FALSE(probe(3, {1ms, 70ms, 2ms}));
  CHECK(probe(13, {1ms, 70ms, 2ms}) == 2ms);
  for (int i = 0; i < 5; ++i) {
    CHECK(probe(15, {90ms, 90ms, 90ms}) == 2ms);
    CHECK(probe(1, {1ms, 70ms, 2ms}) == 2ms);
  }
  CHECK(probe(32, {1ms, 70ms, 40ms}) == 40ms);
  CHECK(probe(2, {std::nullopt, 70ms, 40ms}) == 70ms);
  CHECK_FALSE(probe(2, {std::nullopt, 70ms, std::nullopt}));
}

}  // namespace
}  // namespace quorate::group
