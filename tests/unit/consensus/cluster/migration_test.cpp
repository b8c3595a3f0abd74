// The changes of a migration, and the changes that meet one.
#include "consensus/base/random.h"
#include "consensus/cluster/cluster_codec.h"
#include "tests/unit/consensus/cluster/migration_maps.h"

namespace quorate::cluster::migrations {
namespace {

using enum MigrationState;

/// Returns a pool of a and b, whose keys migrate to a and c.
ClusterMap migrating_map(MigrationState state, Consistency consistency = Consistency::kNone) {
  ClusterMap map = idle_map("ab", consistency);
  start(map, migration_to(map, {{"a", 1, "a"}, {"c", 1, "c"}}));
  done(map, step_to(map, state == kCopying ? kCopying : kPaused));
  if (state == kCleaning) done(map, step_to(map, kCleaning));
  if (state == kCancelling) done(map, CancelMigration{kPool, pool_in(map).migration->id});
  return map;
}

/// Returns the addresses of the nodes on the ring, one after the other.
std::string on_ring(const ClusterMap& map) {
  std::string addresses;
  for (const BackendView& one : pool_view(map).nodes)
    addresses += one.node.on_ring ? one.address : "";
  return addresses;
}

EndMigration end_of(const ClusterMap& map) { return {kPool, pool_in(map).migration->epoch}; }

DefinePool definition_of(const ClusterMap& map) {
  DefinePool pool{pool_in(map).spec, {}};
  for (const auto& [serial, backend] : map.backends) {
    if (backend.state != BackendState::kRemoved) pool.backends.push_back(backend.spec);
  }
  return pool;
}

TEST_CASE("the ring changes at the cutover, and the old server leaves at the end") {
  ClusterMap map = migrating_map(kPaused);
  CHECK(on_ring(map) == "a:1b:1");
  CHECK(pool_in(map).migration_fence == pool_in(map).epoch);
  CHECK(refused(map, end_of(map)) == RefusalKind::kInvalid);
  done(map, step_to(map, kCleaning));
  CHECK(on_ring(map) == "a:1c:1");
  CHECK(refused(map, step_to(map, kCopying)) == RefusalKind::kInvalid);
  CHECK(refused(map, CancelMigration{kPool, pool_in(map).migration->id}) == RefusalKind::kConflict);
  CHECK(map.find_backend(kPool, "b") != nullptr);
  done(map, end_of(map));
  CHECK(map.find_backend(kPool, "b") == nullptr);
  CHECK(pool_in(map).last_migration.is_done);
  CHECK(pool_in(map).orphans.since == 0);
}

TEST_CASE("a running migration refuses changes of the ring and the consistency, and no others") {
  for (const MigrationState state : {kCopying, kPaused, kCleaning, kCancelling}) {
    ClusterMap map = migrating_map(state);
    DefinePool heavier = definition_of(map);
    heavier.backends[0].weight = 2;
    DefinePool stronger = definition_of(map);
    stronger.spec.consistency = Consistency::kAsync;
    done(map, eject(map, "b"));
    for (const Change& change : std::initializer_list<Change>{
             heavier, stronger, AddBackend{kPool, server("d")}, DrainBackend{named(map, "a"), true},
             RemoveBackend{named(map, "b")}, migration_to(map, {{"a", 1, "a"}})}) {
      CHECK(refused(map, change) == RefusalKind::kConflict);
    }
    done(map, ready(map, "b"));
    DefinePool slower = definition_of(map);
    slower.spec.detection.interval_ms = 1000;
    done(map, slower);
    CHECK(pool_in(map).migration->state == state);
    CHECK(pool_in(map).orphans.since == 0);
  }
}

TEST_CASE("a shard can get a replica during a migration, but cannot be removed") {
  ClusterMap map = migrating_map(kCopying, Consistency::kAll);
  done(map, AddBackend{kPool, {.name = "c2", .address = "c2:1", .shard = "c"}});
  CHECK(refused(map, RemoveShard{kPool, "c"}) == RefusalKind::kConflict);
}

TEST_CASE("the end of the runner's session ends its pause, and refuses its cutover") {
  ClusterMap map = migrating_map(kPaused);
  SetMigrationState cutover = step_to(map, kCleaning);
  done(map, EndSession{kRunner});
  CHECK(pool_in(map).migration->state == kCopying);
  CHECK(pool_in(map).migration->runner == SessionId{});
  CHECK(refused(map, cutover) == RefusalKind::kConflict);

  map = migrating_map(kCleaning);
  done(map, EndSession{kRunner});
  CHECK(pool_in(map).migration->state == kCleaning);
}

TEST_CASE("a change of a shard refuses the cutover and the end of the cleanup") {
  for (const MigrationState state : {kPaused, kCleaning}) {
    ClusterMap map = migrating_map(state, Consistency::kAll);
    Shard shard = *pool_in(map).find_shard("c");
    SetMigrationState change = step_to(map, kCleaning);
    change.servers = {{shard.primary, shard.view++}};
    done(map, SetShard{kPool, shard});
    CHECK(refused(map, change) == RefusalKind::kConflict);
    change.servers[0].view = shard.view;
    done(map, change);
  }
}

TEST_CASE("a cancellation removes the new server, after its copies if it may have some") {
  ClusterMap map = migrating_map(kCancelling);
  CHECK(refused(map, step_to(map, kCleaning)) == RefusalKind::kInvalid);
  done(map, end_of(map));
  CHECK(on_ring(map) == "a:1b:1");
  CHECK_FALSE(pool_in(map).last_migration.is_done);
  const Applied next = done(map, migration_to(map, {{"c", 1, "c"}}));
  done(map, CancelMigration{kPool, next.id, false, "why"});
  CHECK(map.find_backend(kPool, "c") == nullptr);
  CHECK(pool_in(map).last_migration.progress.problem == "why");
  CHECK(pool_in(map).orphans.since == 0);
}

TEST_CASE("a forced recovery ends a migration, keeps the ring, and passes every fence") {
  for (const MigrationState state : {kCopying, kPaused, kCleaning, kCancelling}) {
    ClusterMap map = migrating_map(state);
    const std::string ring = on_ring(map);
    const uint64_t epoch = map.epoch;
    done(map, Recover{.generation = 2, .raise_epochs_by = 1000});
    CHECK_FALSE(pool_in(map).migration);
    CHECK(on_ring(map) == ring);
    CHECK(pool_in(map).migration_fence > epoch + 1000);
    CHECK(pool_in(map).orphans.since != 0);
  }
}

TEST_CASE("a replaced node keeps its name and its place, and gets the new server") {
  ClusterMap map = idle_map("ab");
  const MigrationRing before = ring_of(map, pool_in(map));
  CHECK(refused(map, migration_to(map, {{"a", 1, "b"}, {"b", 1, "a"}})) == RefusalKind::kInvalid);
  start(map, migration_to(map, {{"a", 1, "c"}, {"b", 1, "b"}}));
  done(map, step_to(map, kPaused));
  CHECK(on_ring(map) == "a:1b:1");
  done(map, step_to(map, kCleaning));
  CHECK(on_ring(map) == "c:1b:1");
  CHECK(server_of_node(map, pool_in(map), "c")->spec.address == "a:1");
  done(map, end_of(map));
  CHECK(ring_of(map, pool_in(map)) == before);
  CHECK(map.backends.size() == 2);
}

/// Returns a change of any kind that concerns the pool. Most are not valid.
Change any_change(const ClusterMap& map, base::Random& random) {
  const auto name = [&] { return std::string(1, static_cast<char>('a' + random.below(4))); };
  const auto any_of = [&](const auto& all) {
    return *std::next(all.begin(), static_cast<ptrdiff_t>(random.below(all.size())));
  };
  const Pool& pool = pool_in(map);
  const Migration migration = pool.migration.value_or(Migration{});
  const BackendSerial backend = any_of(map.backends).first;
  const SessionId session{map.next_session - 1};
  const bool coin = random.below(2) == 0;
  switch (random.below(20)) {
    case 0:
      return AddBackend{kPool,
                        {.name = name() + "2", .address = "x:1", .shard = coin ? name() : ""}};
    case 1: return DrainBackend{backend, coin};
    case 2: return RemoveBackend{backend};
    case 3: return EjectBackend{backend, Cause::kOperatorForced, false, {}};
    case 4: return RemoveShard{kPool, name()};
    case 5: return CancelMigration{kPool, migration.id, random.below(4) == 0, "why"};
    case 6: return EndMigration{kPool, migration.epoch};
    case 7: return UpdateMigration{kPool, migration.id, coin ? 0U : 9U, {.attempts = 1}};
    case 8: return NoteOrphans{kPool, pool.orphans.since, random.below(2)};
    case 9:
      return map.sessions.empty() ? Change(OpenSession{.nonce = {1, 1}}) : EndSession{session};
    case 10:
    case 11:
    case 12: return ReadyBackend{backend, Cause::kOperator, {}};
    case 13:
    case 14: {
      std::vector<MigrationNode> nodes = ring_of(map, pool).nodes;
      if (coin && !nodes.empty()) nodes.pop_back();
      const std::string added = name();
      nodes.push_back({added, coin ? 2U : 1U, random.below(3) == 0 ? name() : added});
      return migration_to(map, nodes);
    }
    default:
      return SetMigrationState{kPool, migration.epoch, static_cast<MigrationState>(random.below(4)),
                               session, coin};
  }
}

TEST_CASE(
    "under random changes the map holds together, and only a cutover changes a migrating ring") {
  base::Random random(1);
  size_t cutovers = 0;
  for (int round = 0; round < 100; ++round) {
    ClusterMap map = idle_map("ab", round % 2 == 0 ? Consistency::kNone : Consistency::kAsync);
    for (int i = 0; i < 60 && !map.backends.empty(); ++i) {
      const std::optional<Migration> before = pool_in(map).migration;
      const MigrationRing ring = ring_of(map, pool_in(map));
      if (!apply(map, map.index + 1, any_change(map, random)).ok()) continue;
      REQUIRE(problem_with(map).value_or("") == "");
      REQUIRE(decode_map(encode(map)).value() == map);
      const std::optional<Migration>& after = pool_in(map).migration;
      if (before && after && before->state == kPaused && after->state == kCleaning) {
        ++cutovers;
      } else if (before || after) {
        REQUIRE(ring_of(map, pool_in(map)) == ring);
      }
    }
  }
  CHECK(cutovers > 5);
}

TEST_CASE("memcached migrates from version 4 on, with two fences and without a pause") {
  ClusterMap map;
  done(map, RaiseVersion{3});
  done(map, OpenSession{.nonce = {1, 1}});
  done(map, DefinePool{{.name = "p", .protocol = Protocol::kMemcached}, {server("a")}});
  const BeginMigration begin = migration_to(map, {{"a", 1, "a"}, {"b", 1, "b"}});
  CHECK(refusal_for(map, begin).has_value());
  done(map, RaiseVersion{4});
  start(map, begin);
  CHECK(pool_in(map).migration_fence == pool_in(map).migration->id);
  CHECK(refusal_for(map, step_to(map, MigrationState::kPaused)).has_value());
  const Applied cutover = done(map, step_to(map, MigrationState::kCleaning));
  CHECK(ring_of(map, pool_in(map)) == begin.ring);
  done(map, step_to(map, MigrationState::kCleaning));
  CHECK(pool_in(map).migration_fence == cutover.epoch);
}

}  // namespace
}  // namespace quorate::cluster::migrations
