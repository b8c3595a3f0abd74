#include "proxy/control/plan/pool_registry.h"

#include <doctest/doctest.h>

#include <string>

#include "consensus/base/limits.h"
#include "proxy/control/plan/plan_builder.h"
#include "tests/unit/effort.h"

namespace quorate::control {
namespace {

config::Settings file_with_pool(const std::string& name) {
  config::Settings settings;
  settings.pools.push_back(
      {.name = name, .backends = {{.address = {"127.0.0.1", 1}, .name = "a"}}});
  return settings;
}

TEST_CASE("a removed pool stays in the workers' plan until all of them have finished it") {
  PlanBuilder builder;
  builder.build(file_with_pool("old"), {});
  CHECK(builder.build(file_with_pool("new"), {})->pools[0] == nullptr);
  const auto leaving = builder.plan_for_workers()->pools[0];
  CHECK(leaving->presence == relay::Presence::kLeaving);
  CHECK(builder.plan_for_workers()->backends[leaving->nodes.front()] != nullptr);
  CHECK(!builder.registry().on_exit_finished(0, leaving->exit, 2));
  CHECK(builder.registry().on_exit_finished(0, leaving->exit, 2));
  // The workers must see one plan without the id before another pool gets it.
  builder.build(file_with_pool("third"), {});
  CHECK(builder.plan_for_workers()->pools[0] == nullptr);
  CHECK(builder.build(file_with_pool("fourth"), {})->pools[0]->name == "fourth");
}

TEST_CASE("the end of an exit does not count after the pool has come back") {
  PlanBuilder builder;
  builder.build(file_with_pool("old"), {});
  builder.build(file_with_pool("new"), {});
  const uint64_t exit = builder.plan_for_workers()->pools[0]->exit;
  CHECK(builder.build(file_with_pool("old"), {})->pools[0]->name == "old");
  CHECK(!builder.registry().on_exit_finished(0, exit, 1));
}

TEST_CASE("pools that come and go keep the tables short") {
  PlanBuilder builder;
  for (int turn = 0; turn < test::effort(2000); ++turn) {
    const config::Settings settings = file_with_pool(std::to_string(turn));
    builder.build(settings, {});
    const auto plan = builder.plan_for_workers();
    REQUIRE(plan->pools.size() <= 2);
    REQUIRE(plan->backends.size() <= 2);
    for (const auto& pool : plan->pools) {
      if (pool->presence == relay::Presence::kServed) continue;
      REQUIRE(builder.registry().on_exit_finished(pool->id, pool->exit, 1));
    }
    builder.build(settings, {});
  }
}

TEST_CASE("a reload finds no room while all ids belong to pools that leave") {
  PoolRegistry registry;
  for (size_t turn = 0; turn < limits::kPools; ++turn) {
    const config::Settings settings = file_with_pool(std::to_string(turn));
    REQUIRE(registry.has_room_for(settings));
    registry.update(settings, {});
  }
  CHECK(!registry.has_room_for(file_with_pool("one more")));
}

}  // namespace
}  // namespace quorate::control
