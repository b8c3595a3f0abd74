// Admission and state changes of the backends of quorum pools.
#include <algorithm>

#include "tests/unit/consensus/cluster/quorum_maps.h"

namespace quorate::cluster {
namespace {

TEST_CASE("another process behind a quorum backend's address has to be admitted again") {
  ClusterMap map;
  DefinePool pool{.spec = {.name = "store", .consistency = Consistency::kQuorum, .replicas = 3},
                  .backends = {{.name = "a", .address = "a:1"}}};
  done(map, pool);
  const BackendSerial a = named(map, "a");
  CHECK(refused(map, ready(map, "a", Cause::kOperator)) == RefusalKind::kConflict);
  done(map, AdmitBackend{a, {}, {1, 1}});
  CHECK(refused(map, AdmitBackend{a, {}, {2, 2}}) == RefusalKind::kConflict);
  done(map, NoteIdentity{a, "", "run-1"});
  CHECK(map.backends.at(a).state == BackendState::kUp);
  CHECK(refused(map, NoteIdentity{a, "", "run-2"}) == RefusalKind::kConflict);
  done(map, NoteIdentity{a, "run-1", "run-2"});
  CHECK(map.backends.at(a).state == BackendState::kJoining);
  CHECK_FALSE(map.backends.at(a).incarnation);
}

TEST_CASE("a backend that has thrown keys away has to be admitted again, empty") {
  ClusterMap map;
  DefinePool pool{.spec = {.name = "store", .consistency = Consistency::kQuorum, .replicas = 3},
                  .backends = {{.name = "a", .address = "a:1"},
                               {.name = "b", .address = "b:1"},
                               {.name = "c", .address = "c:1"}}};
  done(map, pool);
  for (const char* name : {"a", "b", "c"}) done(map, AdmitBackend{named(map, name), {}, {1, 1}});
  const BackendSerial a = named(map, "a");
  CHECK(refused(map, DismissBackend{a, {2, 2}}) == RefusalKind::kConflict);
  const uint64_t epoch = map.epoch;
  done(map, DismissBackend{a, {1, 1}});
  CHECK(map.epoch > epoch);
  CHECK(map.backends.at(a).state == BackendState::kJoining);
  CHECK_FALSE(map.backends.at(a).incarnation);
  const Pool& store = map.pools.begin()->second;
  CHECK(std::ranges::none_of(store.replica_sets,
                             [&](const SlotReplicas& members) { return members.contains(a); }));
  CHECK(refused(map, DismissBackend{a, {1, 1}}) == RefusalKind::kConflict);
  done(map, AdmitBackend{a, {}, {3, 3}});
  CHECK(map.backends.at(a).state == BackendState::kJoining);  // the backend must resync first
}

TEST_CASE("who is started again before it was ever admitted has lost nothing") {
  ClusterMap map;
  done(map, session(1, "one"));
  done(map, pool_of(3));
  for (const char* name : {"a", "b", "c"}) {
    done(map, NoteIdentity{named(map, name), "", "run"});
    restart(map, name);
    admit(map, name, 1);
  }
  CHECK(store(map).replica_sets.at(0).has_majority());
  CHECK(map.backends.at(named(map, "a")).state == BackendState::kUp);
}

TEST_CASE("who keeps replicas has a server of its own") {
  ClusterMap map = map_of(3);
  const DefinePool plain{.spec = {.name = "plain"}, .backends = {{.name = "x", .address = "x:1"}}};
  done(map, plain);
  const PoolSerial other = map.find_pool("plain")->serial;
  const auto add = [](PoolSerial pool, const char* address) {
    return AddBackend{pool, {.name = "new", .address = address}};
  };
  CHECK(refusal_for(map, add(store(map).serial, "a:1"))->kind == RefusalKind::kConflict);
  CHECK(refusal_for(map, add(store(map).serial, "x:1"))->kind == RefusalKind::kConflict);
  CHECK(refusal_for(map, add(other, "a:1"))->kind == RefusalKind::kConflict);
  CHECK_FALSE(refusal_for(map, add(other, "x:1")));
}

TEST_CASE("an operator's eject that takes slots their majority has to be insisted on") {
  ClusterMap map = map_of(3);
  done(map, eject(map, "a", Cause::kOperator));
  CHECK(refusal_for(map, eject(map, "b", Cause::kOperator))->kind == RefusalKind::kFloor);
  done(map, eject(map, "b", Cause::kOperatorForced));
}

}  // namespace
}  // namespace quorate::cluster
