#include "proxy/cli/change/await_migration.h"

#include <doctest/doctest.h>

#include <chrono>

#include "proxy/exit_code.h"

namespace quorate::cli {
namespace {

struct WaitScene {
  explicit WaitScene(MigrationWait::Goal goal = MigrationWait::Goal::kDone) : wait("p", 7, goal) {}

  admin::PoolReply& pool() { return status.pools.front(); }
  JobStatus at(int second) { return wait.on_status(&status, std::chrono::seconds(second)); }

  admin::StatusReply status{
      .cluster = {.has_leader = true, .epoch = 7},
      .pools = {{.name = "p",
                 .migration = admin::MigrationReply{
                     .id = 7, .state = admin::MigrationStatus::kCopying, .runner = "a"}}}};
  MigrationWait wait;
};

TEST_CASE("the rate of a migration counts only the keys since the first status") {
  WaitScene scene;
  scene.pool().migration->keys_to_scan = 1000;
  scene.pool().migration->keys_scanned = 400;
  scene.at(1);
  scene.pool().migration->keys_scanned = 500;
  CHECK(scene.at(3).progress.ends_with("500 of 1000 keys scanned, 50/s, 10 s left"));
  scene.pool().migration->keys_scanned = 100;  // a new attempt
  CHECK(scene.at(4).progress.ends_with("100 of 1000 keys scanned"));
}

TEST_CASE("the wait for a migration ends with its result, also if the next one runs already") {
  WaitScene scene;
  scene.pool().migration->id = 12;
  scene.pool().last_migration = {
      .id = 7, .state = admin::MigrationStatus::kDone, .keys_copied = 1200, .pause_ms = 12};
  CHECK(scene.at(1).exit_code == kExitOk);
  CHECK(scene.at(1).message == "pool p uses the new ring (1,200 keys copied, paused for 12 ms)\n");
  scene.pool().last_migration = {
      .id = 7, .state = admin::MigrationStatus::kCancelled, .problem = "no room"};
  CHECK(scene.at(1).exit_code == kExitFailed);
  CHECK(scene.at(1).message.ends_with("was cancelled: no room\n"));
  WaitScene cancelling(MigrationWait::Goal::kCancelled);
  cancelling.status = scene.status;
  CHECK(cancelling.at(1).exit_code == kExitOk);
  scene.pool().last_migration = {.id = 9, .state = admin::MigrationStatus::kDone};
  CHECK(scene.at(1).exit_code == kExitFailed);
}

TEST_CASE("the wait for a migration gives up when a problem has lasted for a minute") {
  WaitScene scene;
  scene.pool().migration->problem = "b is down";
  CHECK(scene.at(59).progress == "waiting: b is down");
  scene.pool().migration->problem.clear();
  CHECK_FALSE(scene.at(70).exit_code);
  scene.pool().migration->runner.clear();
  CHECK_FALSE(scene.at(129).exit_code);
  CHECK(scene.at(130).exit_code == kExitFailed);
}

TEST_CASE("a proxy that is silent, or has an older map, says nothing about a migration") {
  WaitScene scene;
  scene.at(10);
  CHECK_FALSE(scene.wait.on_status(nullptr, std::chrono::seconds(20)).exit_code);
  scene.status.cluster.epoch = 6;
  scene.pool().migration.reset();
  CHECK_FALSE(scene.at(29).exit_code);
  CHECK(scene.at(30).exit_code == kExitUnreachable);
}

}  // namespace
}  // namespace quorate::cli
