#include "proxy/relay/shared/kept_deletes.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "tests/simulation/relay/plans.h"

namespace quorate::relay {

namespace {

KeptDeletes::Plan plan_that_replays(const std::vector<simulation::BackendSpec>& backends,
                                    std::optional<cluster::MigrationState> migration = {}) {
  PoolPlan settings = simulation::default_settings(cluster::Protocol::kMemcached);
  settings.limits.replay_deletes = true;
  settings.migration.state = migration;
  return simulation::make_plan(settings, backends);
}

}  // namespace

TEST_CASE("a purge replaces the keys of a server that has missed too many deletes") {
  const auto plan = plan_that_replays({{.letter = 'A'}});
  KeptDeletes kept;
  size_t overflows = 0;
  for (size_t i = 0; i <= KeptDeletes::kDueKeysOfServer; ++i)
    overflows += kept.keep(plan, {.name = std::to_string(i)}, true, SIZE_MAX, {}).size();
  CHECK(overflows == 1);
  const auto summaries = kept.summaries({});
  REQUIRE(summaries.size() == 1);
  CHECK(summaries[0].server == "A");
  CHECK(summaries[0].keys == 0);
  CHECK(summaries[0].needs_purge);
}

TEST_CASE("a purge follows the keys to the servers that may have their old values") {
  using Ids = std::vector<cluster::BackendId>;
  KeptDeletes kept;
  const auto paused =
      plan_that_replays({{.letter = 'A'}, {.letter = 'B'}}, cluster::MigrationState::kPaused);
  kept.keep(paused, {.name = "a"}, true, 0, {});  // without memory, the key becomes a purge
  CHECK(kept.due_servers() == Ids{0});
  SUBCASE("a migration may have copied them to any server") {
    kept.adopt(plan_that_replays({{.letter = 'A'}, {.letter = 'B'}}), cluster::Protocol::kMemcached,
               {});
    CHECK(kept.due_servers() == Ids{0, 1});
  }
  SUBCASE("a server that takes the place of another has them") {
    kept.adopt(
        plan_that_replays({{.letter = 'C'}, {.letter = 'B'}}, cluster::MigrationState::kPaused),
        cluster::Protocol::kMemcached, {});
    CHECK(kept.due_servers() == Ids{2});
  }
}

}  // namespace quorate::relay
