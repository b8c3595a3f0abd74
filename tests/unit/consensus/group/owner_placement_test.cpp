// Who owns the slots of a pool, and who leads, while links are cut.
#include "consensus/group/owner_placement.h"

#include <chrono>
#include <set>
#include <utility>

#include "consensus/group/leader_placement.h"
#include "tests/unit/consensus/cluster/quorum_maps.h"
#include "tests/unit/effort.h"

namespace quorate::group {
namespace {

/// The nodes from 1 to `voters` are voters. The next three are the servers.
struct CutFleet {
  using Link = std::pair<uint32_t, uint32_t>;  ///< the first node does not hear the second

  uint32_t voters;
  cluster::ClusterMap map;
  raft::Configuration configuration;
  OwnerPlacement placement;
  base::Duration interval = std::chrono::milliseconds(100);
  base::Instant now{};
  std::set<Link> cuts;
  uint32_t dead = 0;

  explicit CutFleet(uint32_t count) : voters(count) {
    cluster::done(map, cluster::RaiseVersion{3});
    for (uint32_t id = 1; id <= voters; ++id) {
      configuration.voters.push_back(raft::MemberId{id});
      configuration.addresses[raft::MemberId{id}] = "m:" + std::to_string(id);
    }
    cluster::apply(map, map.index + 1, configuration);
    for (uint32_t id = 1; id <= voters; ++id) {
      cluster::OpenSession open = cluster::session(id, "m" + std::to_string(id));
      open.member = raft::MemberId{id};
      cluster::done(map, open);
    }
    cluster::done(map, cluster::pool_of(3));
    uint64_t incarnation = 0;
    for (const std::string name : {"a", "b", "c"}) {
      cluster::done(map, cluster::NoteIdentity{cluster::named(map, name), "", "run-" + name});
      cluster::admit(map, name, ++incarnation);
    }
  }

  void kill(uint32_t node) {
    dead = node;
    if (node == 0 || node > voters) return;
    cluster::done(map, cluster::EndSession{cluster::SessionId{node}, cluster::SessionEnd::kLost});
  }
  bool works(uint32_t one, uint32_t other) const {
    return one != dead && other != dead && !cuts.contains({one, other}) &&
           !cuts.contains({other, one});
  }
  bool has_quorum(uint32_t voter) const {
    int servers = 0;
    for (uint32_t i = 1; i <= 3; ++i) servers += works(voter, voters + i) ? 1 : 0;
    return servers >= 2;
  }
  Connectivity table() const {
    Connectivity result;
    for (uint32_t id = 1; id <= voters; ++id) {
      if (id == dead) continue;
      LinkState& state = result.members[raft::MemberId{id}];
      for (uint32_t other = 1; other <= voters; ++other) {
        if (other != dead && !cuts.contains({id, other})) continue;
        state.unreached_members.push_back(raft::MemberId{other});
      }
      uint32_t server = voters;
      for (const auto& [serial, backend] : map.backends) {
        if (!works(id, ++server)) state.unreached_backends.push_back(serial);
      }
    }
    return result;
  }
  /// Returns the number of changes.
  int run(int milliseconds) {
    const Connectivity links = table();
    int changes = 0;
    for (int passed = 0; passed < milliseconds; passed += 250) {
      now += std::chrono::milliseconds(250);
      const auto change = placement.step(map, links, interval, now);
      if (!change) continue;
      cluster::done(map, *change);
      ++changes;
    }
    return changes;
  }
  std::set<uint32_t> owners() const {
    std::set<uint32_t> found;
    for (const auto& run : cluster::store(map).slots) found.insert(cluster::number(run.owner));
    return found;
  }
  /// Returns the number of voters that would serve all keys with these owners.
  uint32_t serving(const std::set<uint32_t>& with) const {
    uint32_t count = 0;
    for (uint32_t id = 1; id <= voters; ++id) {
      const auto serves = [&](uint32_t owner) { return works(id, owner) && has_quorum(owner); };
      count += std::ranges::all_of(with, serves) ? 1 : 0;
    }
    return count;
  }
  std::vector<Link> links() const {
    std::vector<Link> all;
    for (uint32_t id = 1; id <= voters; ++id) {
      for (uint32_t other = 1; other <= voters + 3; ++other) {
        if (other != id) all.emplace_back(id, other);
      }
    }
    return all;
  }
};

void check_cut_fleet(CutFleet fleet, uint32_t dead) {
  fleet.kill(dead);
  uint32_t max = 0;
  for (uint32_t id = 1; id <= fleet.voters; ++id) max = std::max(max, fleet.serving({id}));
  CHECK(fleet.run(750) <= (max == 0 ? 0 : 1));
  CHECK(fleet.serving(fleet.owners()) == max);
  CHECK(fleet.run(250) == 0);
  fleet.now += std::chrono::minutes(1);
  CHECK(fleet.run(250) == 0);
}

TEST_CASE("after any cut of one or two links, and any death, as many voters serve as possible") {
  CutFleet fleet(3);
  const auto links = fleet.links();
  for (size_t first = 0; first < links.size(); ++first) {
    for (size_t second = first; second < links.size(); second += test::stride()) {
      fleet.cuts = {links[first], links[second]};
      for (uint32_t dead = 0; dead <= fleet.voters + 3; ++dead) {
        CAPTURE(first);
        CAPTURE(second);
        CAPTURE(dead);
        check_cut_fleet(fleet, dead);
      }
    }
  }
}

TEST_CASE("of five voters, the three that reach everybody share the slots") {
  CutFleet fleet(5);
  fleet.cuts = {{1, 2}};
  CHECK(fleet.run(750) == 1);
  CHECK(fleet.owners() == std::set<uint32_t>{3, 4, 5});
}

TEST_CASE("a voter that misses one server owns slots only if every other voter misses one, too") {
  CutFleet fleet(3);
  fleet.cuts = {{1, 4}};
  CHECK(fleet.run(750) == 1);
  CHECK(fleet.owners() == std::set<uint32_t>{2, 3});
  fleet.cuts = {{1, 4}, {2, 5}, {3, 6}};
  CHECK(fleet.run(6000) == 1);
  CHECK(fleet.owners() == std::set<uint32_t>{1, 2, 3});
}

TEST_CASE("a voter gets its slots back only after its links have been steady") {
  CutFleet fleet(3);
  const auto before = cluster::store(fleet.map).slots;
  for (int flap = 0; flap < 3; ++flap) {
    fleet.cuts = {{2, 4}, {2, 5}};
    CHECK(fleet.run(750) == (flap == 0 ? 1 : 0));
    const cluster::SetSlotOwner back{cluster::store(fleet.map).serial, 0, 1, cluster::SessionId{2}};
    CHECK(cluster::refused(fleet.map, back) == cluster::RefusalKind::kInvalid);
    fleet.cuts = {};
    CHECK(fleet.run(3000) == 0);
    CHECK(fleet.owners() == std::set<uint32_t>{1, 3});
  }
  CHECK(fleet.run(3000) == 1);
  CHECK(cluster::store(fleet.map).slots == before);
}

TEST_CASE("no slots go to a voter whose own checks of the servers begin to fail") {
  CutFleet fleet(3);
  fleet.cuts = {{1, 4}, {1, 5}, {2, 4}, {2, 5}};
  Connectivity table = fleet.table();
  table.members.at(raft::MemberId{3}).silent_backends =
      table.members.at(raft::MemberId{1}).unreached_backends;
  CHECK_FALSE(fleet.placement.step(fleet.map, table, fleet.interval, fleet.now));
  fleet.now += std::chrono::minutes(1);
  CHECK_FALSE(fleet.placement.step(fleet.map, table, fleet.interval, fleet.now));
  CHECK(fleet.run(750) == 1);
  CHECK(fleet.owners() == std::set<uint32_t>{3});
}

TEST_CASE("the excluded voters take the slots at once if the last owner dies") {
  CutFleet fleet(3);
  fleet.cuts = {{1, 2}};
  CHECK(fleet.run(750) == 1);
  CHECK(fleet.owners() == std::set<uint32_t>{3});
  fleet.cuts = {};
  fleet.kill(3);
  CHECK(fleet.run(750) == 1);
  CHECK(fleet.owners() == std::set<uint32_t>{1, 2});
}

TEST_CASE("no role moves while the reports of a restart arrive, also with slow link states") {
  CutFleet fleet(3);
  fleet.interval = std::chrono::seconds(1);
  fleet.cuts = {{1, 2}};  // voter 3 has reported that voter 2 is back, and voter 1 not yet
  LeaderPlacement placement;
  const auto transfers = [&] {
    return placement.step(fleet.map, fleet.configuration, fleet.table(), raft::MemberId{1},
                          fleet.interval, fleet.now);
  };
  CHECK_FALSE(transfers());
  CHECK(fleet.run(1250) == 0);
  CHECK_FALSE(transfers());
  CHECK(fleet.run(2000) == 1);
  CHECK(transfers());
}

TEST_CASE("the leadership does not go to a voter that is only slower to give a server up") {
  CutFleet fleet(3);
  fleet.kill(4);
  Connectivity table = fleet.table();
  LinkState& slow = table.members.at(raft::MemberId{2});
  slow.silent_backends = std::exchange(slow.unreached_backends, {});
  LeaderPlacement placement;
  const auto step = [&] {
    fleet.now += std::chrono::minutes(1);
    return placement.step(fleet.map, fleet.configuration, table, raft::MemberId{1}, fleet.interval,
                          fleet.now);
  };
  CHECK_FALSE(step());
  CHECK_FALSE(step());
  slow.silent_backends.clear();
  CHECK_FALSE(step());
  CHECK(step().value().target == raft::MemberId{2});
}

}  // namespace
}  // namespace quorate::group
