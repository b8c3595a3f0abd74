// What an attempt must notice, and the simulation of migrations cannot bring about.
#include "proxy/control/migration/migration_attempt.h"

#include "tests/unit/consensus/cluster/migration_maps.h"

namespace quorate::cluster::migrations {
namespace {

TEST_CASE("an attempt fails if a target begins a new primary term with the same process") {
  ClusterMap map = idle_map("a", Consistency::kAsync);
  start(map, migration_to(map, {{"b", 1, "b"}}));
  const auto promote = [&](const std::string& name) {
    Shard shard = *pool_in(map).find_shard(name);
    shard.since = ++shard.view;
    shard.primary.run_id = name;
    done(map, SetShard{kPool, shard});
  };
  promote("a");
  promote("b");
  MigrationProgress progress;
  control::MigrationAttempt attempt(map, pool_in(map), kRunner, progress);
  REQUIRE(attempt.advance(map, pool_in(map), {}).task);
  attempt.on_result({.run_ids = {{0, "a"}, {1, "b"}}}, {});
  const Applied claim = done(map, attempt.advance(map, pool_in(map), {}).proposal.value());
  attempt.on_outcome(group::Done{.epoch = claim.epoch}, {});
  promote("b");
  CHECK_FALSE(attempt.advance(map, pool_in(map), {}).task);
  CHECK(attempt.failure() == "b:1 has been promoted again");
}

/// The shard a has a log, and is replaced by the shard b. The runner's tasks all succeed.
struct WeakTargetScene {
  WeakTargetScene() {
    start(map, migration_to(map, {{"b", 1, "b"}}));
    for (const char* name : {"a", "b"}) {
      Shard shard = *pool_in(map).find_shard(name);
      shard.since = ++shard.view;
      shard.primary.run_id = name;
      done(map, SetShard{kPool, shard});
      backend(name).persistence = Persistence::kAlways;
    }
    map.cluster_version = 4;
  }

  Backend& backend(const std::string& name) {
    return map.backends.at(map.find_backend(kPool, name)->serial);
  }
  /// Returns true if the attempt gives this task within 100 steps. The map gets no proposal.
  bool reaches(control::MigrationAttempt& attempt, control::CopierStep step) {
    for (int i = 0; i < 100; ++i) {
      now += std::chrono::milliseconds(200);
      const auto output = attempt.advance(map, pool_in(map), now);
      if (output.proposal) attempt.on_outcome(group::Done{.epoch = attempt.epoch()}, now);
      if (!output.task) continue;
      attempt.on_result({.persistence = at_server}, now);
      if (output.task->step == control::CopierStep::kSave) ++saves;
      if (output.task->step == step) return true;
    }
    return false;
  }

  ClusterMap map = idle_map("a", Consistency::kAsync);
  MigrationProgress progress;
  base::Instant now{};
  int saves = 0;
  Persistence at_server = Persistence::kUnknown;  ///< what a save finds
};

TEST_CASE("a replica that does not save is not the persistence of a target") {
  WeakTargetScene scene;
  Backend replica = scene.backend("b");  // of the same shard, but not in sync
  replica.serial = BackendSerial{99};
  scene.map.backends[replica.serial] = replica;
  scene.backend("b").persistence = Persistence::kNone;
  control::MigrationAttempt attempt(scene.map, pool_in(scene.map), kRunner, scene.progress);
  CHECK_FALSE(scene.reaches(attempt, control::CopierStep::kSave));
  CHECK(scene.progress.problem.starts_with("the target b:1 (no persistence) persists less"));
}

TEST_CASE("a target that the map does not know yet is judged by its save") {
  WeakTargetScene scene;
  scene.backend("b").persistence = Persistence::kUnknown;
  scene.at_server = Persistence::kSnapshots;
  control::MigrationAttempt attempt(scene.map, pool_in(scene.map), kRunner, scene.progress);
  CHECK_FALSE(scene.reaches(attempt, control::CopierStep::kAwaitProxies));
  CHECK(scene.progress.problem.starts_with("the target b:1 (snapshots) persists less"));
}

TEST_CASE("no cutover follows a last round that lacks a large key, and the problem names the key") {
  WeakTargetScene scene;
  control::MigrationAttempt attempt(scene.map, pool_in(scene.map), kRunner, scene.progress);
  for (int steps = 0; scene.progress.problem.empty(); ++steps) {
    REQUIRE(steps < 10'000);
    scene.now += std::chrono::milliseconds(10);
    const auto output = attempt.advance(scene.map, pool_in(scene.map), scene.now);
    if (output.proposal) attempt.on_outcome(group::Done{.epoch = attempt.epoch()}, scene.now);
    REQUIRE_FALSE(attempt.is_over());
    if (!output.task) continue;
    control::CopierResult result;
    if (output.task->step == control::CopierStep::kCopyChanges && output.task->is_paused) {
      CHECK(output.task->timeout > base::Duration());
      result = {.end = control::CopierResult::End::kNotYet, .text = "late", .client_data = "key"};
    }
    attempt.on_result(result, scene.now);
  }
  CHECK(scene.progress.problem.starts_with("3 pauses have ended without a cutover"));
  CHECK(attempt.client_data() == "key");
  scene.progress.problem = "another problem";
  CHECK(attempt.client_data().empty());
}

TEST_CASE("only the first pause gives a fleet more than the grace period") {
  WeakTargetScene scene;
  control::MigrationAttempt attempt(scene.map, pool_in(scene.map), kRunner, scene.progress);
  std::vector<base::Duration> timeouts;
  for (int steps = 0; timeouts.size() < 2; ++steps) {
    REQUIRE(steps < 10'000);
    scene.now += std::chrono::milliseconds(10);
    const auto output = attempt.advance(scene.map, pool_in(scene.map), scene.now);
    if (output.proposal) attempt.on_outcome(group::Done{.epoch = attempt.epoch()}, scene.now);
    if (!output.task) continue;
    if (output.task->step == control::CopierStep::kAwaitProxies)
      timeouts.push_back(output.task->timeout);
    using enum control::CopierResult::End;
    const bool is_last_round =
        output.task->step == control::CopierStep::kCopyChanges && output.task->is_paused;
    attempt.on_result({.end = is_last_round ? kNotYet : kDone}, scene.now);
  }
  CHECK(timeouts[0] == std::chrono::milliseconds(250));
  CHECK(timeouts[1] == std::chrono::milliseconds(100));
}

TEST_CASE("the pause waits for the end of a switchover") {
  WeakTargetScene scene;
  BackendSerial& failover_target = scene.map.pools.at(kPool).shards.front().failover_target;
  failover_target = BackendSerial{99};
  control::MigrationAttempt attempt(scene.map, pool_in(scene.map), kRunner, scene.progress);
  CHECK_FALSE(scene.reaches(attempt, control::CopierStep::kRaiseFence));
  failover_target = {};
  CHECK(scene.reaches(attempt, control::CopierStep::kRaiseFence));
}

TEST_CASE("version 3 waits for no save, because it has no way to go on without one") {
  WeakTargetScene scene;
  scene.map.cluster_version = 3;
  scene.map.pools.at(kPool).migration->state = MigrationState::kCleaning;
  control::MigrationAttempt attempt(scene.map, pool_in(scene.map), kRunner, scene.progress);
  for (const auto step : {control::CopierStep::kAwaitReplicas, control::CopierStep::kCleanUp})
    REQUIRE(scene.reaches(attempt, step));
  CHECK(scene.saves == 0);
}

TEST_CASE("a cleanup waits while a target persists less, and the target then saves again") {
  WeakTargetScene scene;
  // Before the cutover, the routes lead from a to b. So a is the target of this cleanup.
  scene.map.pools.at(kPool).migration->state = MigrationState::kCleaning;
  control::MigrationAttempt attempt(scene.map, pool_in(scene.map), kRunner, scene.progress);
  REQUIRE(scene.reaches(attempt, control::CopierStep::kSave));
  scene.backend("a").persistence = Persistence::kNone;
  CHECK_FALSE(scene.reaches(attempt, control::CopierStep::kCleanUp));
  CHECK(scene.progress.problem.starts_with("the target a:1 (no persistence) persists less"));
  scene.backend("a").persistence = Persistence::kAlways;
  CHECK(scene.reaches(attempt, control::CopierStep::kSave));
  CHECK(scene.reaches(attempt, control::CopierStep::kCleanUp));
  CHECK(scene.progress.problem.empty());
}

}  // namespace
}  // namespace quorate::cluster::migrations
