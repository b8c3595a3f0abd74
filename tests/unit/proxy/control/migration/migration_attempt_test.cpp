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

}  // namespace
}  // namespace quorate::cluster::migrations
