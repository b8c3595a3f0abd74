#include "consensus/cluster/reconfiguration.h"

#include <algorithm>
#include <array>

#include "consensus/cluster/slot_targets.h"
#include "tests/unit/consensus/cluster/quorum_maps.h"

namespace quorate::cluster {
namespace {

bool everybody(BackendSerial) { return true; }

/// All tests share this object, which only caches data derived from the map.
Reconfiguration reconfiguration;

std::vector<Change> next(const ClusterMap& map, uint32_t moving_slots = 512,
                         const Reconfiguration::Answers& answers = everybody) {
  return reconfiguration.next(map, store(map), moving_slots, answers);
}

RebalanceStatus rebalance(const ClusterMap& map) {
  return reconfiguration.rebalance_status_of(map, store(map));
}

BackendSerial add(ClusterMap& map, const std::string& name, uint32_t weight = 1) {
  return BackendSerial{static_cast<uint32_t>(
      done(map,
           AddBackend{store(map).serial, {.name = name, .address = name + ":1", .weight = weight}})
          .id)};
}

/// Ends the moves of all slots that are kJoint, as their owners do.
uint32_t end_all(ClusterMap& map) {
  EndMove end{.pool = store(map).serial, .slots = {}};
  for (const SlotRun& run : store(map).slots) {
    if (run.phase != SlotPhase::kJoint) continue;
    for (uint32_t i = 0; i < run.count && end.slots.size() < kMaxSlotsInMove; ++i) {
      end.slots.push_back({static_cast<uint16_t>(run.first + i), run.configuration});
    }
  }
  if (!end.slots.empty()) done(map, end);
  return static_cast<uint32_t>(end.slots.size());
}

/// Acts as leader and owners until no move is left. Returns the number of moved slots.
uint32_t move_all(ClusterMap& map, uint32_t moving_slots = 3000) {
  uint32_t moved = 0;
  while (true) {
    const auto changes = next(map, moving_slots);
    for (const Change& change : changes) {
      moved += static_cast<uint32_t>(std::get<BeginMove>(change).slots.size());
      done(map, change);
    }
    if (end_all(map) == 0 && changes.empty()) return moved;
  }
}

DefinePool as_it_is(const ClusterMap& map) {
  DefinePool pool{.spec = store(map).spec, .backends = {}};
  for (const auto& [serial, backend] : map.backends) pool.backends.push_back(backend.spec);
  return pool;
}

TEST_CASE("where everything is in its place there is nothing to do") {
  const ClusterMap map = map_of(5);
  CHECK(next(map).empty());
  CHECK(rebalance(map).slots == SlotCounts{.in_place = kSlots});
  for (const auto& [serial, slots] : rebalance(map).backends) CHECK(slots.held == slots.wanted);
}

TEST_CASE("nothing moves to a backend that is not admitted, or does not answer") {
  ClusterMap map = map_of(3);
  const BackendSerial d = add(map, "d");
  CHECK(next(map).empty());
  CHECK(rebalance(map).slots.held == rebalance(map).backends.at(d).wanted);
  admit(map, "d", 4);
  CHECK(next(map, kSlots, [d](BackendSerial one) { return one != d; }).empty());
  CHECK(next(map).size() == 1);
  CHECK(rebalance(map).slots.waiting == rebalance(map).backends.at(d).wanted);
}

TEST_CASE("a new backend gets its slots, a bounded number at once, and is ready when it has them") {
  ClusterMap map = map_of(3);
  const BackendSerial d = add(map, "d");
  admit(map, "d", 4);
  CHECK(refused(map, ready(map, "d")) == RefusalKind::kConflict);
  const uint32_t wanted = rebalance(map).backends.at(d).wanted;
  CHECK(move_all(map, 200) == wanted);
  CHECK(rebalance(map).slots == SlotCounts{.in_place = kSlots});
  CHECK(rebalance(map).backends.at(d) == BackendSlots{.held = wanted, .wanted = wanted});
  done(map, ready(map, "d"));
  CHECK(map.backends.at(d).state == BackendState::kUp);
}

TEST_CASE("it is not ready while a single slot of its own is on the way") {
  ClusterMap map = map_of(3);
  add(map, "d");
  admit(map, "d", 4);
  while (true) {
    const auto changes = next(map);
    if (changes.empty()) break;
    done(map, changes.front());
    CHECK(refused(map, ready(map, "d")) == RefusalKind::kConflict);
    end_all(map);
  }
  done(map, ready(map, "d"));
}

TEST_CASE("slots of one owner move together; the next ones when half have arrived") {
  ClusterMap map = map_of(3);
  add(map, "d");
  admit(map, "d", 4);
  std::vector<SessionId> owners;
  for (int round = 0; round < 2; ++round) {  // the first half does not block the second
    const auto changes = next(map, 512);
    REQUIRE(changes.size() == 1);
    const auto& begin = std::get<BeginMove>(changes.front());
    CHECK(begin.slots.size() == kMaxSlotsInMove);
    owners.push_back(run_of(store(map), begin.slots.front().slot).owner);
    for (const auto& slot : begin.slots) {
      CHECK(run_of(store(map), slot.slot).owner == owners.back());
    }
    done(map, begin);
  }
  CHECK(owners[0] != owners[1]);
  CHECK(next(map, 512).empty());
  CHECK(end_all(map) == kMaxSlotsInMove);
  CHECK(next(map, 512).size() == 1);
}

TEST_CASE("who drains gives all it has, and only once what takes its place is there") {
  ClusterMap map = map_of(3);
  const BackendSerial d = add(map, "d");
  const BackendSerial a = named(map, "a");
  done(map, DrainBackend{a});
  CHECK(next(map).empty());
  CHECK(rebalance(map).slots.held == kSlots);
  admit(map, "d", 4);
  CHECK(move_all(map) == kSlots);
  CHECK(rebalance(map).backends.at(a) == BackendSlots{});
  CHECK(rebalance(map).backends.at(d).held == kSlots);
  done(map, RemoveBackend{a});
}

TEST_CASE("a backend that lost its memory gets back every slot that it had") {
  ClusterMap map = map_of(5);
  const BackendSerial b = named(map, "b");
  const uint32_t had = rebalance(map).backends.at(b).held;
  done(map, NoteIdentity{b, "run-b", "run-b2"});
  CHECK(rebalance(map).backends.at(b) == BackendSlots{.wanted = had});
  CHECK(next(map).empty());
  admit(map, "b", 9);
  CHECK(move_all(map) == had);
  CHECK(rebalance(map).backends.at(b) == BackendSlots{.held = had, .wanted = had});
  done(map, ready(map, "b"));
}

TEST_CASE("slots whose majority is lost do not move: there is nothing to copy from") {
  ClusterMap map = map_of(3);
  for (const char* name : {"a", "b"}) {
    done(map, NoteIdentity{named(map, name), std::string("run-") + name, "another"});
    admit(map, name, 9);
  }
  CHECK(next(map).empty());
  CHECK(rebalance(map).slots == SlotCounts{.frozen = kSlots});
}

TEST_CASE("slots whose majority is lost go on with what is left, once somebody says so") {
  ClusterMap map = map_of(4);
  const PoolSerial pool = store(map).serial;
  CHECK(refused(map, ThawSlots{pool}) == RefusalKind::kConflict);
  for (const char* name : {"a", "b"}) restart(map, name);
  const uint32_t frozen = rebalance(map).slots.frozen;
  CHECK(frozen > 0);
  CHECK(frozen < kSlots);  // the slots on c, d and one other backend are not frozen
  // The restarted backends may return with more data than the others have.
  CHECK(refused(map, ThawSlots{pool}) == RefusalKind::kConflict);
  done(map, DismissBackend{named(map, "a"), {}, true});
  CHECK(refused(map, ThawSlots{pool}) == RefusalKind::kConflict);
  admit(map, "b", 9);  // empty
  const ClusterMap before = map;
  done(map, ThawSlots{pool});
  CHECK(rebalance(map).slots.frozen == 0);
  CHECK(rebalance(map).unserved == 0);
  for (uint16_t slot = 0; slot < kSlots; ++slot) {
    const SlotRun& was = run_of(store(before), slot);
    const SlotRun& is = run_of(store(map), slot);
    const SlotReplicas& replica_set = store(map).replica_sets[is.replica_set];
    const bool thawed = !store(before).replica_sets[was.replica_set].has_majority();
    CHECK(is.configuration == was.configuration + (thawed ? 1 : 0));
    CHECK(replica_set.count == (thawed ? 1 : 3));
    // This member never left the slot.
    if (thawed) CHECK(replica_set.places[0].joined == 1);
  }
  admit(map, "a", 8);
  move_all(map);
  CHECK(rebalance(map).slots == SlotCounts{.in_place = kSlots});
}

ThawSlots::Returned back(const ClusterMap& map, const std::string& name) {
  return {named(map, name), map.backends.at(named(map, name)).run_id};
}

TEST_CASE("those that come back with what they had stored are the members that they were") {
  ClusterMap map = map_of(3);
  const PoolSerial pool = store(map).serial;
  const std::vector<SlotReplicas> replica_set = store(map).replica_sets;
  // The slots' current target backends do not matter.
  for (const char* name : {"d", "e"}) {
    done(map, AddBackend{pool, {.name = name, .address = std::string(name) + ":1"}});
    admit(map, name, 7);
  }
  for (const char* name : {"a", "b", "c"}) restart(map, name);
  const auto early = back(map, "a");
  restart(map, "a");  // once more
  CHECK(rebalance(map).slots.frozen == kSlots);
  const auto [a, b, c] = std::array{back(map, "a"), back(map, "b"), back(map, "c")};
  CHECK(refused(map, ThawSlots{pool, {a, b}}) == RefusalKind::kConflict);
  CHECK(refused(map, ThawSlots{pool, {early, b, c}}) == RefusalKind::kConflict);
  done(map, DrainBackend{a.backend, true});
  CHECK(refused(map, RemoveBackend{a.backend}) == RefusalKind::kConflict);
  ClusterMap without = map;
  done(map, ThawSlots{pool, {a, b, c}});
  for (const char* name : {"a", "b", "c"}) admit(map, name, 8);
  REQUIRE(store(map).replica_sets.size() == 1);
  const SlotReplicas& all = store(map).replica_sets[0];
  CHECK(all.places[0] == replica_set[0].places[0]);
  CHECK(all.places[2] == replica_set[0].places[2]);
  CHECK(all.count == 5);  // a majority needs all three, since any may have the last write

  done(without, DismissBackend{c.backend, {}, true});
  done(without, ThawSlots{pool, {a, b}});
  REQUIRE(store(without).replica_sets.size() == 1);
  CHECK(store(without).replica_sets[0].count == 3);
  CHECK(store(without).replica_sets[0].has_majority());
  // A backend that has failed again can be given up too.
  done(without, DismissBackend{b.backend, {}, true});
  restart(without, "a");
  done(without, ThawSlots{pool, {back(without, "a")}});
  CHECK(store(without).replica_sets[0].count == 1);
}

TEST_CASE("what servers hold that do not count any more may be gone on with, unless given up") {
  ClusterMap map = map_of(3);
  const PoolSerial pool = store(map).serial;
  const std::array names{"a", "b", "c"};
  for (const char* name : names) {  // each has evicted a key
    done(map, DismissBackend{named(map, name), map.backends.at(named(map, name)).incarnation});
  }
  CHECK(rebalance(map).slots.frozen == kSlots);
  CHECK(refused(map, ThawSlots{pool}) == RefusalKind::kConflict);
  const auto [a, b, c] = std::array{back(map, "a"), back(map, "b"), back(map, "c")};
  done(map, ThawSlots{pool, {a, b, c}});
  CHECK(rebalance(map).slots.frozen == 0);
  // The backends count as new members, so a missing key does not mean a deleted key.
  for (size_t i = 0; i < names.size(); ++i) {
    CHECK(store(map).replica_sets[0].places[i].joined == run_of(store(map), 0).configuration);
  }
}

TEST_CASE("of fewer than a majority each is asked") {
  ClusterMap map;
  done(map, session(1, "one"));
  DefinePool definition = pool_of(5);
  definition.spec.replicas = 5;
  done(map, definition);
  for (const char* name : {"a", "b", "c", "d", "e"}) admit(map, name, 1);
  const PoolSerial pool = store(map).serial;
  for (const char* name : {"a", "b", "c"}) {
    done(map, DismissBackend{named(map, name), {1, 1}, true});
  }
  done(map, ThawSlots{pool});
  const SlotReplicas& left = store(map).replica_sets[0];
  CHECK(left.count == 3);
  CHECK(left.contains(named(map, "d")));
  CHECK(left.contains(named(map, "e")));
}

TEST_CASE("of a slot that moves the new members count, too: they may have the last write alone") {
  ClusterMap map = map_of(4);
  done(map, DrainBackend{named(map, "a")});
  const BeginMove move = std::get<BeginMove>(next(map).at(0));
  done(map, move);
  for (const char* name : {"a", "b"}) {
    done(map,
         DismissBackend{named(map, name), map.backends.at(named(map, name)).incarnation, true});
  }
  const auto frozen = std::ranges::find_if(move.slots, [&](const BeginMove::Slot& slot) {
    const SlotRun& run = run_of(store(map), slot.slot);
    return !store(map).replica_sets[run.replica_set].has_majority();
  });
  REQUIRE(frozen != move.slots.end());
  done(map, ThawSlots{store(map).serial});
  const SlotRun is = run_of(store(map), frozen->slot);
  REQUIRE(is.phase == SlotPhase::kJoint);
  CHECK(store(map).replica_sets[is.replica_set].count == 1);
  CHECK(store(map).replica_sets[is.next].count == 3);
  CHECK(store(map).replica_sets[is.next].contains(named(map, "d")));
  // The move is never rolled back, even if a new member fails or loses its data.
  const auto goes_back = [&] {
    const auto changes = next(map);
    return std::ranges::any_of(changes, [&](const Change& change) {
      const auto* const end = std::get_if<EndMove>(&change);
      return end != nullptr &&
             std::ranges::find(end->slots, frozen->slot, &EndMove::Slot::slot) != end->slots.end();
    });
  };
  done(map, eject(map, "d"));
  CHECK_FALSE(goes_back());
  const EndMove end{store(map).serial, {{frozen->slot, is.configuration}}, true};
  CHECK(refused(map, end) == RefusalKind::kConflict);
  restart(map, "d");
  CHECK_FALSE(goes_back());
  CHECK(rebalance(map).slots.frozen > 0);
  done(map, ThawSlots{store(map).serial, {back(map, "d")}});
  CHECK(rebalance(map).slots.frozen == 0);
  for (const char* name : {"b", "d"}) admit(map, name, 9);
  move_all(map);
  CHECK(rebalance(map).slots == SlotCounts{.in_place = kSlots});
}

TEST_CASE("slots of which nothing is left begin anew, on backends that are there") {
  ClusterMap map = map_of(3);
  for (const char* name : {"a", "b", "c"}) {
    restart(map, name);
    done(map, DismissBackend{named(map, name), {}, true});
  }
  CHECK(refused(map, ThawSlots{store(map).serial}) == RefusalKind::kConflict);
  admit(map, "b", 8);
  done(map, ThawSlots{store(map).serial});
  const SlotReplicas& replica_set = store(map).replica_sets[run_of(store(map), 0).replica_set];
  CHECK(replica_set.count == 1);
  CHECK(replica_set.places[0] == SlotReplicas::Place{named(map, "b"), 2});
  admit(map, "a", 9);
  admit(map, "c", 9);
  CHECK(move_all(map) == kSlots);
}

TEST_CASE("a slot that lost its majority on its way keeps no other slot from moving") {
  ClusterMap map = map_of(5);
  const BackendSerial b = named(map, "b");
  done(map, NoteIdentity{b, "run-b", "run-b2"});
  admit(map, "b", 9);
  done(map, next(map, 256).front());
  done(map, NoteIdentity{named(map, "a"), "run-a", "run-a2"});
  const SlotCounts slots = rebalance(map).slots;
  CHECK(slots.moving > 0);
  CHECK(slots.moving < 256);  // the keys of the other slots can no longer be copied
  CHECK(slots.frozen > 0);
  CHECK(slots.waiting > 0);
  uint32_t begun = 0;
  for (int round = 0; round < 3; ++round) {
    for (const Change& change : next(map, 512)) {
      begun += static_cast<uint32_t>(std::get<BeginMove>(change).slots.size());
      done(map, change);
    }
  }
  CHECK(begun > 0);
  CHECK(begun <= 512);
}

TEST_CASE("slots go back if too few of their new members are left") {
  ClusterMap map = map_of(5);
  // After these drains, c, d and e are the targets of all slots.
  done(map, DrainBackend{named(map, "a")});
  done(map, DrainBackend{named(map, "b")});
  const auto changes = next(map);
  REQUIRE(changes.size() == 1);
  done(map, changes.front());
  done(map, eject(map, "d", Cause::kOperatorForced));
  done(map, eject(map, "e", Cause::kOperatorForced));
  const auto back = next(map);
  REQUIRE(back.size() == 1);
  CHECK(std::get<EndMove>(back.front()).back);
  for (const auto& slot : std::get<EndMove>(back.front()).slots) {
    const SlotRun& run = run_of(store(map), slot.slot);
    const SlotReplicas& replica_set = store(map).replica_sets[run.replica_set];
    CHECK(replica_set.contains(named(map, "c")) + replica_set.contains(named(map, "a")) +
              replica_set.contains(named(map, "b")) >=
          2);
  }
  done(map, back.front());
}

TEST_CASE("slots go back if the backend that is being filled is silent, or is to leave") {
  ClusterMap map = map_of(3);
  const BackendSerial d = add(map, "d");
  admit(map, "d", 4);
  done(map, next(map).at(0));
  const auto all_but_d = [d](BackendSerial one) { return one != d; };
  CHECK(std::get<EndMove>(next(map, kSlots, all_but_d).at(0)).back);
  done(map, DrainBackend{d});
  done(map, next(map).at(0));
  CHECK(rebalance(map).slots == SlotCounts{.in_place = kSlots});
}

TEST_CASE("another weight moves slots, and nothing else") {
  ClusterMap map = map_of(4);
  const BackendSerial d = named(map, "d");
  const uint32_t before = rebalance(map).backends.at(d).held;
  DefinePool pool = as_it_is(map);
  pool.backends[3].weight = 3;
  done(map, pool);
  const uint32_t wanted = rebalance(map).backends.at(d).wanted;
  CHECK(wanted > before);
  CHECK(move_all(map) >= wanted - before);
  CHECK(rebalance(map).slots == SlotCounts{.in_place = kSlots});
  CHECK(map.backends.at(d).state == BackendState::kUp);
}

TEST_CASE("more replicas, and fewer again") {
  ClusterMap map = map_of(5);
  DefinePool pool = as_it_is(map);
  pool.spec.replicas = 5;
  done(map, pool);
  CHECK(rebalance(map).slots.waiting == kSlots);
  CHECK(move_all(map) == kSlots);
  for (const SlotReplicas& replica_set : store(map).replica_sets) CHECK(replica_set.count == 5);
  pool.spec.replicas = 3;
  done(map, pool);
  CHECK(move_all(map) == kSlots);
  for (const SlotReplicas& replica_set : store(map).replica_sets) CHECK(replica_set.count == 3);
}

TEST_CASE("not more replicas than there are backends") {
  ClusterMap map = map_of(4);
  DefinePool pool = as_it_is(map);
  pool.spec.replicas = 5;
  CHECK(refused(map, pool) == RefusalKind::kFloor);
}

}  // namespace
}  // namespace quorate::cluster
