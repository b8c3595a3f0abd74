#include "proxy/memcached/shards/migration_invalidator.h"

#include <doctest/doctest.h>

#include <memory>
#include <vector>

namespace quorate::memcached {
namespace {

/// All keys move from server 0 to `target`.
MigrationInvalidator::Config migration_to(cluster::BackendId target) {
  const auto one_node = ring::Placement::build({}, std::vector<ring::RingNode>{{.name = "a"}});
  return {.routes = std::make_shared<const relay::ItemRoutes>(
              relay::ItemRoutes{.from = {one_node, {0}}, .to = {one_node, {target}}}),
          .servers = {{.id = 0}, {.id = target}},
          .max_bytes = 10'000};
}

TEST_CASE("the replicas of a target that fails over get the deletes that it has missed") {
  MigrationInvalidator invalidator(1);
  invalidator.adopt(migration_to(1), {});
  invalidator.on_ended({.kind = Write::Kind::kRemove, .key = "k"}, 0, {});
  invalidator.on_reply(invalidator.out().requests.back().tag, "", {}, {});
  invalidator.ended().clear();

  invalidator.adopt(migration_to(1), {});
  CHECK(invalidator.ended().empty());
  invalidator.adopt(migration_to(2), {});
  REQUIRE(invalidator.ended().size() == 1);
  CHECK(invalidator.ended().front().server == 1);
  CHECK(invalidator.ended().front().write.key == "k");
}

}  // namespace
}  // namespace quorate::memcached
