// Changes that break a limit or a rule. The command line checks most of them first, so only a
// faulty proxy or a race proposes them.
#include "tests/unit/consensus/cluster/migration_maps.h"
#include "tests/unit/consensus/cluster/quorum_maps.h"

namespace quorate::cluster::refusals {
namespace {

using migrations::idle_map;
using migrations::kPool;
using migrations::migration_to;
using migrations::pool_in;
using migrations::server;

constexpr BackendSerial kFirstBackend{1};
const std::string kTooLong(kMaxTextBytes + 1, 'x');

ClusterMap newest_map() { return {.cluster_version = kNewestClusterVersion}; }

TEST_CASE("a change is refused if it names something that the map lacks") {
  const ClusterMap map = newest_map();
  check_refused(map, RemovePool{kPool}, "no such pool");
  check_refused(map, DrainBackend{kFirstBackend}, "no such backend");
  check_refused(map, EndSession{SessionId{1}}, "no such session");
  check_refused(map, RenewLease{LeaseId{1}}, "no such lease");
  check_refused(map, OpenSession{.nonce = {1, 1}, .member = MemberId{1}}, "no such member");
  check_refused(map, TakeLease{.nonce = {1, 1}, .holder = SessionId{1}, .ttl_ms = 1},
                "no such session");
}

TEST_CASE("a member needs an address and a name of its own, and its notes are bounded") {
  ClusterMap map = newest_map();
  const MemberId member{done(map, AddMember{"a", "a:1"}).id};
  check_refused(map, AddMember{"b", ""}, "the address is empty");
  check_refused(map, AddMember{"a", "b:1"}, "a member is already named \"a\"");
  check_refused(map, NoteRelease{member, kTooLong}, "too long");
  check_refused(map, NotePools{member, {{"b"}, {"a"}}}, "not in order");
  check_refused(map, OpenSession{.nonce = {1, 1}, .name = kTooLong}, "too long");
}

TEST_CASE("a lease has a bounded time and text, and the map holds a bounded number of them") {
  ClusterMap map = newest_map();
  check_refused(map, TakeLease{.nonce = {1, 1}}, "between 1 ms and 24 h");
  check_refused(map, TakeLease{.nonce = {1, 1}, .ttl_ms = 1, .what = kTooLong}, "too long");
  check_refused(map, EndDrill{1, ""}, "the reason is empty");
  for (uint64_t nonce = 1; nonce <= kMaxLeases; ++nonce)
    done(map, TakeLease{.nonce = {1, nonce}, .ttl_ms = 1});
  check_refused(map, TakeLease{.nonce = {2, 1}, .ttl_ms = 1}, "there are 256 leases already");
  check_refused(map, BeginDrill{.nonce = {1, 1}, .ttl_ms = 1}, "another lease has this nonce");
}

TEST_CASE("no counter of the map wraps around") {
  ClusterMap map = map_of(3);
  check_refused(map, Recover{.generation = 2, .least_session = UINT32_MAX}, "too far");
  map.pools.at(kPool).slots.front().configuration = UINT32_MAX;
  check_refused(map, Recover{.generation = 2, .raise_configurations_by = 1},
                "run out of configuration numbers");
  map.next_session = map.next_backend = UINT32_MAX;
  check_refused(map, session(3, "three"), "run out of session numbers");
  check_refused(map, AddBackend{kPool, server("d")}, "too many backends");
  check_refused(map, DefinePool{{.name = "other"}, {server("d")}}, "too many backends");
  map.next_pool = UINT32_MAX;
  check_refused(map, DefinePool{{.name = "other"}}, "too many pools");
}

TEST_CASE("the settings of a pool must fit its consistency") {
  using enum Consistency;
  const auto check_spec = [](PoolSpec spec, std::string_view words) {
    spec.name = "p";
    check_refused(newest_map(), DefinePool{spec, {server("a")}}, words);
  };
  const ring::PlacementSpec random{.distribution = ring::Distribution::kRandom};
  check_spec({.consistency = kQuorum, .replicas = 3, .placement = random},
             "needs distribution \"ring\"");
  check_spec({.consistency = kAsync, .placement = random}, "cannot have distribution \"random\"");
  check_spec({.consistency = kAll, .bounded_loss = true}, "bounded_loss needs");
  check_spec({.protocol = Protocol::kMemcached, .consistency = kAll}, "it may forget a key");
  check_spec({.consistency = kAsync, .on_eject = OnEject::kRehash}, "needs on_eject = \"keep\"");
  check_spec({.prefixes = {{"k:", kQuorum}}}, "a rule needs either");
  check_spec({.mac_key_id = KeyId{1}}, "mac_key needs");
}

TEST_CASE("a pool without copies has no admission and no slots") {
  const ClusterMap map = idle_map("ab");
  check_refused(map, AdmitBackend{kFirstBackend, {}, {1, 1}}, "needs no admission");
  check_refused(map, DismissBackend{kFirstBackend}, "holds no replicas");
  check_refused(map, RaiseSlotConfiguration{kPool, 0, 1}, "and so no slots");
}

TEST_CASE("health checks eject no backend if the pool has turned that off") {
  ClusterMap map;
  done(map, DefinePool{{.name = "p", .detection = {.count = 0}}, {server("a"), server("b")}});
  check_refused(map, eject(map, "a"), "automatic ejection turned off");
  done(map, eject(map, "a", Cause::kOperator));
}

TEST_CASE("what a change says about a backend is bounded") {
  ClusterMap map = newest_map();
  done(map, byzantine_pool_of(4));
  check_refused(map, AddBackend{kPool, {.name = "e", .address = kTooLong}}, "at most 255 bytes");
  check_refused(
      map, EjectBackend{.backend = kFirstBackend, .agreeing_voters = std::vector<MemberId>(99)},
      "too many agreeing voters");
  check_refused(map, NoteJoinRefusal{kFirstBackend, {.text = kTooLong}}, "too long");
  check_refused(map, NoteUnmarked{{{kFirstBackend, kTooLong}}}, "too long");
  check_refused(map, NoteEvidence{kFirstBackend, 0, {.what = kTooLong}}, "too long");
  map.backends.at(kFirstBackend).state = BackendState::kRemoved;
  check_refused(map, NoteEvidence{kFirstBackend, 0, {.what = "lies"}}, "no such backend");
}

TEST_CASE("a new definition takes no server from a quorum pool, and gives it no spare") {
  const ClusterMap map = map_of(4);
  check_refused(map, pool_of(3), "store/d holds replicas: drain and remove it first");
  DefinePool moved = pool_of(4);
  moved.backends.back().address = "elsewhere:1";
  check_refused(map, moved, "replace it with a new backend");
  check_refused(map, AddBackend{kPool, {.name = "e", .address = "e:1", .spare = true}},
                "cannot have spares");
}

TEST_CASE("a pool with shards has no spares, and a shard has at most four servers") {
  const ClusterMap map = idle_map("a", Consistency::kAsync);
  DefinePool pool{pool_in(map).spec, {server("a"), {.name = "b", .address = "b:1", .spare = true}}};
  check_refused(map, pool, "has no spares");
  pool = {{.name = "other", .consistency = Consistency::kAsync}};
  for (const std::string name : {"b", "c", "d", "e", "f"})
    pool.backends.push_back({.name = name, .address = name + ":1", .shard = "s"});
  check_refused(map, pool, " can have at most 4 servers");
}

TEST_CASE("the numbers and the notes of a shard are bounded") {
  ClusterMap map = idle_map("a", Consistency::kAsync);
  Shard& shard = map.pools.at(kPool).shards.front();
  SetShard change{kPool, shard};
  std::string words;
  SUBCASE("a fence") {
    change.next.fence = 1;
    words = "cannot begin after the view";
  }
  SUBCASE("a view") {
    change.next.view = UINT32_MAX;
    words = "used up";
  }
  SUBCASE("an index") {
    change.next.index = shard.index = kMaxShardNumber;
    words = "used up";
  }
  SUBCASE("a replication id") {
    change.next.replid = kTooLong;
    words = "too long";
  }
  SUBCASE("writes outside") {
    change.outside = {.server = {kFirstBackend}, .count = UINT64_MAX};
    words = "the writes outside the shard are not valid";
  }
  check_refused(map, change, words);
}

TEST_CASE("a move names its slots in order, with as many servers of the pool as it has replicas") {
  ClusterMap map = with_admitted(newest_map(), pool_of(3));
  const std::vector all{named(map, "a"), named(map, "b"), named(map, "c")};
  check_refused(map, BeginMove{kPool}, "1 to 256 slots");
  check_refused(map, BeginMove{kPool, {{1, 1, all}, {0, 1, all}}}, "not sorted");
  check_refused(map, BeginMove{kPool, {{0, 1, {all[0]}}}}, "needs 3 members");
  check_refused(map, BeginMove{kPool, {{0, 1, {all[0], all[1], BackendSerial{9}}}}},
                "no such backend");
  check_refused(map, EndMove{kPool, {{0, 1}}}, "slot 0 was reconfigured in the meantime");
  check_refused(map, ThawSlots{kPool, {{all[1]}, {all[0]}}}, "not sorted");
  check_refused(map, ThawSlots{kPool, {{BackendSerial{9}}}}, "no such backend");
  check_refused(map, ExcludeOwners{kPool, {SessionId{2}, SessionId{1}}}, "not in order");
  check_refused(map, RaiseGcWatermarks{kPool, {{0, {base::Term::of(1, 0, 1)}}}},
                "the servers of this pool keep");
}

TEST_CASE("a move does not end once a majority of its new replicas has restarted") {
  ClusterMap map = map_of(3);
  done(map, BeginMove{kPool, {{0, 1, {named(map, "a"), named(map, "b"), named(map, "c")}}}});
  restart(map, "a");
  restart(map, "b");
  check_refused(map, EndMove{kPool, {{0, 2}}}, "new replicas has lost data");
}

TEST_CASE("a migration begins only from a ring that holds all keys") {
  ClusterMap map = idle_map("ab");
  const std::vector<MigrationNode> nodes{{"a", 1, "a"}, {"c", 1, "c"}};
  BeginMigration with_shard = migration_to(map, nodes);
  with_shard.added.front().shard = "c";
  check_refused(map, with_shard, "the pool has no replicas yet");
  const BeginMigration planned = migration_to(map, nodes);
  done(map, DrainBackend{named(map, "b")});
  check_refused(map, planned, "the ring has changed in the meantime");
  check_refused(map, migration_to(map, nodes), "b is drained, so its keys would stay behind");

  map = idle_map("ab", Consistency::kNone, {.distribution = ring::Distribution::kRandom});
  check_refused(map, migration_to(map, nodes), "because distribution is \"random\"");
}

TEST_CASE("a migration names only servers and a runner that the map has, and forbids a release") {
  ClusterMap map = idle_map("ab");
  migrations::start(map, migration_to(map, {{"a", 1, "a"}, {"c", 1, "c"}}));
  SetMigrationState step = migrations::step_to(map, MigrationState::kPaused);
  step.servers = {{{BackendSerial{9}}}};
  check_refused(map, step, "no such backend");
  check_refused(map, ReleasePool{kPool}, "the keys of pool p are migrating");
  map.pools.at(kPool).migration->runner = SessionId{9};
  CHECK(problem_with(map) == "the migration is not valid");
}

TEST_CASE("a release needs a plain Redis pool as it was planned, and passes its stages in order") {
  check_refused(with_admitted(newest_map(), pool_of(3)), ReleasePool{kPool},
                "only plain Redis servers");
  const ClusterMap map = idle_map("ab");
  const uint64_t epoch = pool_in(map).epoch;
  check_refused(map, ReleasePool{kPool, ReleaseStage::kReleased, epoch}, "in another stage");
  check_refused(map, ReleasePool{kPool, ReleaseStage::kReleasing, epoch + 1},
                "has changed in the meantime");
  CHECK_FALSE(refusal_for(map, ReleasePool{kPool, ReleaseStage::kReleasing, epoch}));
}

}  // namespace
}  // namespace quorate::cluster::refusals
