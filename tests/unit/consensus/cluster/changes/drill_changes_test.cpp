// Drills, their faults, and the zones of members in the map.
#include "tests/unit/consensus/cluster/maps.h"

namespace quorate::cluster {
namespace {

ClusterMap map_for_drills() {
  ClusterMap map;
  done(map, RaiseVersion{3});
  return map;
}

BeginDrill drill_with(uint64_t nonce, uint64_t least = 0) { return {{1, nonce}, least, 1000, "d"}; }
BeginFault fault_in(uint64_t drill, uint64_t nonce) { return {{2, nonce}, drill, 1000, "f"}; }

TEST_CASE("one drill runs at a time, and the numbers count up") {
  ClusterMap map = map_for_drills();
  CHECK(done(map, drill_with(1)).id == 1);
  CHECK(done(map, drill_with(1)).id == 1);
  CHECK(refused(map, drill_with(2)) == RefusalKind::kConflict);
  done(map, EndDrill{1, "finished"});
  CHECK(map.drill_ending == "finished");
  CHECK(done(map, drill_with(2)).id == 2);
  CHECK(refused(map, EndDrill{1, "late"}) == RefusalKind::kNotFound);
  done(map, EndDrill{2, "finished"});
  CHECK(refused(map, drill_with(3, UINT64_MAX)) == RefusalKind::kInvalid);
  CHECK(done(map, drill_with(3, 14)).id == 14);
}

TEST_CASE("a fault exists only within its drill") {
  ClusterMap map = map_for_drills();
  CHECK(refused(map, fault_in(1, 1)) == RefusalKind::kNotFound);
  done(map, drill_with(1));
  CHECK(refused(map, fault_in(2, 1)) == RefusalKind::kNotFound);
  CHECK(refused(map, BeginFault{drill_with(1).nonce, 1, 1000, "f"}) == RefusalKind::kConflict);
  for (uint64_t nonce = 1; nonce <= kMaxFaults; ++nonce) done(map, fault_in(1, nonce));
  CHECK(done(map, fault_in(1, 1)).id == 2);
  CHECK(refused(map, fault_in(1, 99)) == RefusalKind::kLimit);
  SUBCASE("the drill is ended") { done(map, EndDrill{1, "finished"}); }
  SUBCASE("the drill expires") { done(map, EndLease{map.drill()->id, true}); }
  CHECK(map.leases.empty());
  CHECK_FALSE(map.drill_ending.empty());
}

TEST_CASE("drills and zones need cluster version 3") {
  ClusterMap map;
  done(map, RaiseVersion{2});
  CHECK(refused(map, drill_with(1)) == RefusalKind::kClusterVersion);
  CHECK(refused(map, OpenSession{.nonce = {1, 1}, .zone = "z"}) == RefusalKind::kClusterVersion);
}

TEST_CASE("a member gets its zone late, keeps it while it is down, and no observer changes it") {
  ClusterMap map = map_for_drills();
  const MemberId member{done(map, AddMember{"a", "a:1"}).id};
  OpenSession open{.nonce = {1, 1}, .member = member, .name = "a"};
  const auto session = static_cast<SessionId>(done(map, open).id);
  done(map, OpenSession{.nonce = open.nonce, .name = "guest", .zone = "forged"});
  CHECK(map.members.at(member).zone.empty());
  open.zone = "east";
  CHECK(done(map, open).id == number(session));
  done(map, EndSession{session, SessionEnd::kLost});
  CHECK(map.members.at(member).zone == "east");
  done(map, OpenSession{.nonce = {2, 2}, .member = member, .name = "a"});
  CHECK(map.members.at(member).zone.empty());
}

}  // namespace
}  // namespace quorate::cluster
