// Byzantine pools in the map: their settings, evidence, the drain of a faulty server, watermarks.
#include "consensus/cluster/changes/faulty_servers.h"

#include <string>

#include "consensus/cluster/changes/adoption.h"
#include "consensus/cluster/cluster_codec.h"
#include "consensus/cluster/reconfiguration.h"
#include "tests/unit/consensus/cluster/quorum_maps.h"

namespace quorate::cluster {
namespace {

const Backend& backend_named(const ClusterMap& map, const std::string& name) {
  return map.backends.at(named(map, name));
}

NoteEvidence accusation(const ClusterMap& map, const std::string& name) {
  return {named(map, name), backend_named(map, name).evidence_cleared, {"a wrong MAC", "k", "one"}};
}

DrainFaultyBackend drain_faulty(const ClusterMap& map, const std::string& name) {
  return {named(map, name)};
}

void finish_all_moves(ClusterMap& map) {
  Reconfiguration reconfiguration;
  for (;;) {
    const auto next = reconfiguration.next(map, store(map), kSlots, [](auto) { return true; });
    if (next.empty()) return;
    EndMove end{.pool = store(map).serial, .slots = {}};
    for (const auto& slot : std::get<BeginMove>(next.front()).slots)
      end.slots.push_back({slot.slot, slot.configuration + 1});
    REQUIRE(apply(map, map.index + 1, next.front()).ok());
    REQUIRE(apply(map, map.index + 1, end).ok());
  }
}

base::Version watermark_under(uint32_t configuration) {
  return {base::Term::of(configuration, 1, 1), 9};
}

TEST_CASE("a byzantine pool needs version 3 and four replicas, and keeps its mode and its key") {
  ClusterMap old;
  CHECK(refused(old, byzantine_pool_of(4)) == RefusalKind::kClusterVersion);
  ClusterMap map = byzantine_map_of(7);
  DefinePool seven = byzantine_pool_of(7);
  seven.spec.replicas = 7;
  CHECK(refused(map, seven) == RefusalKind::kInvalid);
  DefinePool other_key = byzantine_pool_of(7);
  other_key.spec.mac_key_id = KeyId{8};
  CHECK(refused(map, other_key) == RefusalKind::kConflict);
  CHECK(refused(map, pool_of(7)) == RefusalKind::kConflict);
}

TEST_CASE("evidence outlasts a restart and an ejection, and only an operator clears it") {
  ClusterMap map = byzantine_map_of(4);
  const NoteEvidence note = accusation(map, "a");
  done(map, note);
  CHECK(refused(map, note) == RefusalKind::kConflict);
  done(map, eject(map, "a"));
  done(map, ready(map, "a"));
  CHECK(refused(map, ready(map, "a")) == RefusalKind::kConflict);
  ClusterMap restarted = map;
  restart(restarted, "a");
  admit(restarted, "a", 9);
  CHECK(backend_named(restarted, "a").evidence == note.evidence);
  CHECK(decode_map(encode(restarted)).value() == restarted);

  done(map, ready(map, "a", Cause::kOperator));
  CHECK_FALSE(backend_named(map, "a").is_faulty());
  CHECK(refused(map, note) == RefusalKind::kConflict);  // a late proposal of the same evidence
  done(map, accusation(map, "a"));
}

TEST_CASE("a quorum pool keeps no evidence") {
  ClusterMap map = map_of(3);
  done(map, RaiseVersion{3});
  CHECK(refused(map, accusation(map, "a")) == RefusalKind::kInvalid);
}

TEST_CASE("a faulty server drains only on evidence, and only if four others are in service") {
  ClusterMap four = byzantine_map_of(4);
  done(four, accusation(four, "a"));
  CHECK(refused(four, drain_faulty(four, "a")) == RefusalKind::kFloor);

  ClusterMap map = byzantine_map_of(5);
  CHECK(refused(map, drain_faulty(map, "a")) == RefusalKind::kConflict);
  done(map, accusation(map, "a"));
  done(map, eject(map, "b"));
  CHECK(refused(map, drain_faulty(map, "a")) == RefusalKind::kFloor);
  restart(map, "b");
  CHECK(refused(map, drain_faulty(map, "a")) == RefusalKind::kFloor);
  admit(map, "b", 9);
  done(map, drain_faulty(map, "a"));
  CHECK(backend_named(map, "a").state == BackendState::kDraining);
  CHECK(holds_slots(store(map), named(map, "a")));
}

TEST_CASE("faulty servers drain one at a time") {
  ClusterMap map = byzantine_map_of(6);
  done(map, accusation(map, "a"));
  ClusterMap other = map;
  done(other, DrainBackend{named(other, "b")});
  CHECK(refused(other, drain_faulty(other, "a")) == RefusalKind::kConflict);
  other = map;
  done(other, accusation(other, "b"));
  CHECK(refused(other, drain_faulty(other, "a")) == RefusalKind::kConflict);

  done(map, drain_faulty(map, "a"));
  done(map, accusation(map, "b"));
  CHECK(refused(map, drain_faulty(map, "b")) == RefusalKind::kConflict);
  finish_all_moves(map);
  done(map, drain_faulty(map, "b"));
  done(map, RemoveBackend{named(map, "a")});
  CHECK(removed_as_faulty(map, "a:1") != nullptr);
  CHECK(removed_as_faulty(map, "b:1") == nullptr);
}

TEST_CASE("a GC watermark counts only under its configuration, and a recovery resets it") {
  ClusterMap map = byzantine_map_of(4);
  const PoolSerial pool = store(map).serial;
  const RaiseGcWatermarks raise{pool, {{5, watermark_under(1)}, {6, watermark_under(1)}}};
  done(map, raise);
  CHECK(store(map).gc_watermarks[5] == watermark_under(1));
  CHECK(run_of(store(map), 5).configuration == 2);
  CHECK(run_of(store(map), 7).configuration == 1);
  CHECK(decode_map(encode(map)).value() == map);
  CHECK(refused(map, raise) == RefusalKind::kConflict);
  CHECK(refused(map, RaiseGcWatermarks{pool, {{7, watermark_under(2)}}}) == RefusalKind::kConflict);
  ClusterMap broken = map;
  broken.pools.at(pool).gc_watermarks[7] = watermark_under(1);
  CHECK(problem_with(broken));

  done(map, DismissBackend{named(map, "a"), backend_named(map, "a").incarnation, true});
  CHECK_FALSE(is_frozen(store(map), run_of(store(map), 5)));
  done(map, DismissBackend{named(map, "b"), backend_named(map, "b").incarnation, true});
  CHECK(is_frozen(store(map), run_of(store(map), 5)));  // two of four are no majority
  done(map, ThawSlots{pool, {}});
  CHECK(store(map).gc_watermarks[5] == base::Version{});
}

TEST_CASE("a byzantine pool adopts no data of another cluster") {
  ClusterMap map = byzantine_map_of(4);
  const DataMark mark{.origin = {{9, 9}, PoolSerial{1}, kPoolName, "a"}};
  done(map, NoteJoinRefusal{named(map, "a"), {.text = "foreign", .foreign = mark}});
  CHECK(adopt_servers(map, store(map).serial).error().starts_with("a byzantine pool adopts no"));
}

TEST_CASE("the faulty backends of a pool are those with evidence") {
  ClusterMap map = byzantine_map_of(4);
  done(map, NoteEvidence{named(map, "b"), 0, {.what = "lies"}});
  CHECK(faulty_backends(map, store(map).serial) == std::vector{&backend_named(map, "b")});
}

}  // namespace
}  // namespace quorate::cluster
