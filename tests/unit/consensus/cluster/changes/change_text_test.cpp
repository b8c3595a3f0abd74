// The lines that the log has for rare changes.
#include "tests/unit/consensus/cluster/quorum_maps.h"

namespace quorate::cluster {
namespace {

TEST_CASE("the line of a change names its members, pools and backends") {
  ClusterMap map = map_of(3);
  const MemberId member{done(map, AddMember{"first", "first:1"}).id};
  const PoolSerial pool = store(map).serial;
  const BackendSerial a = named(map, "a");
  const BusyScripts running{
      .pool = "store", .backend = "a", .patterns = {{"f"}}, .is_running = true};

  CHECK(describe(map, RemoveMember{member}) == "remove member first");
  CHECK(describe(map, Recover{2}) == "recover: generation 2 begins");
  CHECK(describe(map, DismissBackend{a, {}, true}) == "dismiss store/a, whose data is given up");
  CHECK(describe(map, DismissBackend{a}) ==
        "dismiss store/a, which evicted keys or replicates another server");
  CHECK(describe(map, ExcludeOwners{pool}) == "slots 0..4095 of store go to all voters");
  CHECK(describe(map, ExcludeOwners{pool, {SessionId{1}, SessionId{2}, SessionId{9}}}) ==
        "slots 0..4095 of store go to all voters except those with broken links: one, two");
  CHECK(describe(map, BeginMove{pool, {{0}, {1}}}) == "2 slots of store begin to move");
  CHECK(describe(map, EndMove{pool, {{0}, {1}}}) == "2 slots of store have moved");
  CHECK(describe(map, EndMove{pool, {{0}, {1}}, true}) == "2 slots of store stay where they were");
  CHECK(describe(map, ThawSlots{pool}) ==
        "recover the frozen slots of store from the copies that are left");
  CHECK(describe(map, RaiseGcWatermarks{pool, {{0}, {1}}}) ==
        "raise the GC watermarks of 2 slots of store");
  CHECK(describe(map, AdoptServers{pool, {a, a}}) == "adopt the data of 2 servers of store");
  CHECK(describe(map, NoteBusyScripts{running}) ==
        "refuse the new scripts of a user while script f of store runs on a");
  CHECK(describe(map, AllowScript{"store", "f"}) == "allow script f of store");
  CHECK(describe(map, UpdateMigration{pool, 1, 700}) ==
        "the migration of store may pause for 700 ms");
  CHECK(describe(map, NoteEvidence{a, 0, {.seen_by = "one"}}) ==
        "proxy one has evidence that store/a is faulty");
  CHECK(describe(map, DrainFaultyBackend{a}) == "drain store/a, which is faulty");
}

}  // namespace
}  // namespace quorate::cluster
