// The incidents of migrations and of orphaned keys, and the schedule by which those are counted.
#include <doctest/doctest.h>

#include <chrono>

#include "proxy/control/orphans/orphan_schedule.h"
#include "tests/unit/proxy/control/incidents/scene.h"

namespace quorate::control {
namespace {

/// A pool of two backends, whose keys migrate to the first.
struct MigrationScene : testing::IncidentScene {
  MigrationScene() : IncidentScene(2) {
    apply(cluster::OpenSession{.nonce = {1, 2}, .member = {}, .name = "a", .address = "a:1"});
    cluster::MigrationRing ring = ring_of(map, pool());
    ring.nodes.pop_back();
    change(cluster::BeginMigration{pool().serial, ring_of(map, pool()), ring});
    epoch_seen_ms = {{pool().migration->epoch, now_ms}};
  }

  const cluster::Pool& pool() const { return map.pools.begin()->second; }
  void set_state(cluster::MigrationState state) {
    change(cluster::SetMigrationState{pool().serial, pool().migration->epoch, state,
                                      map.sessions.begin()->first, true});
    epoch_seen_ms = {{pool().migration->epoch, now_ms}};
  }
  void report(const cluster::MigrationProgress& progress) {
    apply(cluster::UpdateMigration{pool().serial, pool().migration->id, 0, progress});
  }
};

TEST_CASE("a migration is an incident without a runner, with a problem, or after three restarts") {
  MigrationScene scene;
  CHECK(scene.incidents(5000).active.empty());
  CHECK(scene.incident(1).why.starts_with("no proxy runs it"));
  scene.set_state(cluster::MigrationState::kCopying);
  scene.report({.attempts = 3});
  CHECK(scene.incidents(60'000).active.empty());
  scene.report({.attempts = 4});
  CHECK(scene.incident().why.starts_with("it has begun its copy 4 times"));
  scene.report({.problem = "a round takes 2 s"});
  CHECK(scene.incident().why == "a round takes 2 s");
  CHECK(scene.incident().severity == Severity::kDegraded);
  CHECK(scene.incident().command == "quorate pool migration --cancel -p p");
}

TEST_CASE("a pause that outlasts its limit takes the pool down") {
  MigrationScene scene;
  scene.set_state(cluster::MigrationState::kPaused);
  CHECK(scene.incidents(2500).active.empty());
  CHECK(scene.incident(1).severity == Severity::kDown);
}

TEST_CASE("after the cutover, a source that fails refuses no keys, and no hint deletes any") {
  MigrationScene scene;
  scene.set_state(cluster::MigrationState::kPaused);
  scene.set_state(cluster::MigrationState::kCleaning);
  CHECK(scene.log() == "migration began, migration cut over");
  scene.report({.problem = "a target has restarted"});
  CHECK(scene.incident().command.find("--dry-run") != std::string::npos);
  scene.report({});
  scene.fail(2);
  scene.now_ms += 10'000;
  scene.fail(2);
  CHECK(scene.incident().kind == IncidentKind::kBackendsOut);
  CHECK(scene.incident().severity == Severity::kDegraded);
}

TEST_CASE("a node that is ejected off the ring, and then leaves, orphans no keys") {
  MigrationScene scene;
  scene.set_state(cluster::MigrationState::kPaused);
  scene.set_state(cluster::MigrationState::kCleaning);
  scene.eject(2);
  scene.change(cluster::EndMigration{scene.pool().serial, scene.pool().migration->epoch});
  CHECK(scene.incidents().active.empty());
}

TEST_CASE("orphaned keys are an incident from the change of the ring until their count is 0") {
  testing::IncidentScene scene(2);
  const cluster::Pool& pool = scene.map.pools.begin()->second;
  scene.change(cluster::DrainBackend{scene.serial(2), false});
  CHECK(scene.incident().what == "may have orphaned keys");
  scene.apply(cluster::NoteOrphans{pool.serial, pool.orphans.since, 1200});
  CHECK(scene.incident().what == "has 1,200 orphaned keys");
  CHECK(scene.incident().command == "quorate backend orphans -p p");
  scene.apply(cluster::NoteOrphans{pool.serial, pool.orphans.since, 0});
  CHECK(scene.incidents().active.empty());
}

TEST_CASE("orphaned keys are counted at once after each change, and then less and less often") {
  using std::chrono::seconds;
  testing::IncidentScene scene(3);
  const cluster::PoolSerial pool = scene.map.pools.begin()->first;
  OrphanSchedule schedule;
  base::Instant now(seconds(1));
  schedule.on_map(scene.map);
  CHECK_FALSE(schedule.is_due(pool, now));
  scene.apply(cluster::DrainBackend{scene.serial(3), false});
  schedule.on_map(scene.map);
  for (const auto& [length, pause] : {std::pair(0, 1), {0, 2}, {0, 4}, {7, 70}, {0, 16}}) {
    REQUIRE(schedule.is_due(pool, now));
    schedule.on_begin(pool, now);
    schedule.on_map(scene.map);
    REQUIRE(schedule.is_current(pool));
    schedule.on_end(pool, now += seconds(length));
    CHECK_FALSE(schedule.is_due(pool, now + seconds(pause - 1)));
    now += seconds(pause);
  }
  schedule.on_begin(pool, now);
  scene.apply(cluster::RemoveBackend{scene.serial(3)});
  schedule.on_map(scene.map);
  CHECK_FALSE(schedule.is_current(pool));
  CHECK(schedule.is_due(pool, base::Instant(seconds(1))));
}

}  // namespace
}  // namespace quorate::control
