// Which keys of a migration go where.
#include "proxy/control/migration/migration_routes.h"

#include "tests/unit/consensus/cluster/migration_maps.h"

namespace quorate::cluster::migrations {
namespace {

using control::MigrationRoutes;

/// Returns the address of each of some keys, by the ring that clients use.
std::vector<std::string> addresses_of_keys(const ClusterMap& map) {
  const PoolView view = pool_view(map);
  std::vector<ring::RingNode> nodes;
  for (const BackendView& one : view.nodes) nodes.push_back(one.node);
  const ring::Placement placement = ring::Placement::build(view.spec, nodes);
  std::vector<std::string> addresses(200);
  for (size_t key = 0; key < addresses.size(); ++key)
    addresses[key] = view.nodes[*placement.explain(std::to_string(key)).node].address;
  return addresses;
}

/// Checks that the routes of `map` lead each key from `from` to `to`.
void check_routes(const ClusterMap& map, const std::vector<std::string>& from,
                  const std::vector<std::string>& to) {
  const MigrationRoutes routes(map, pool_in(map));
  const auto address = [&](size_t node) {
    return server_of_node(map, pool_in(map), routes.nodes()[node].name)->spec.address;
  };
  for (size_t key = 0; key < from.size(); ++key) {
    const auto route = routes.route_of(std::to_string(key));
    REQUIRE(route.has_value() == (from[key] != to[key]));
    if (!route) continue;
    REQUIRE((address(route->owner) == from[key] && routes.nodes()[route->owner].is_owner));
    REQUIRE((address(route->copy) == to[key] && routes.nodes()[route->copy].gets_copies));
  }
}

TEST_CASE("in each distribution, the routes lead to the new owners, and after the cutover back") {
  using enum ring::Distribution;
  const std::vector<std::vector<MigrationNode>> rings = {
      {{"a", 1, "a"}, {"b", 1, "b"}, {"c", 1, "c"}, {"d", 1, "d"}},
      {{"a", 1, "a"}, {"c", 1, "c"}},
      {{"a", 1, "a"}, {"b", 3, "b"}, {"c", 1, "c"}},
      {{"a", 1, "a"}, {"b", 1, "d"}, {"c", 1, "c"}},
      {{"a", 2, "d"}, {"c", 1, "c"}, {"e", 1, "e"}}};
  for (const auto distribution :
       {kRing, kKetama, kModula, kLibmemcachedKetama, kLibmemcachedConsistent}) {
    for (const std::vector<MigrationNode>& nodes : rings) {
      ClusterMap map =
          idle_map("abc", Consistency::kNone, {ring::HashKind::kMd5, distribution, "", 20});
      start(map, migration_to(map, nodes));
      done(map, step_to(map, MigrationState::kPaused));
      ClusterMap after = map;
      done(after, step_to(after, MigrationState::kCleaning));
      check_routes(map, addresses_of_keys(map), addresses_of_keys(after));
      check_routes(after, addresses_of_keys(after), addresses_of_keys(map));
    }
  }
}

TEST_CASE("a replacement leaves the other nodes out, and the keys of quorate stay") {
  ClusterMap map = idle_map("ab");
  start(map, migration_to(map, {{"a", 1, "c"}, {"b", 1, "b"}}));
  CHECK(MigrationRoutes(map, pool_in(map)).nodes().size() == 2);
  for (const Consistency consistency : {Consistency::kNone, Consistency::kAll}) {
    map = idle_map("a", consistency);
    start(map, migration_to(map, {{"b", 1, "b"}}));
    const MigrationRoutes routes(map, pool_in(map));
    CHECK_FALSE(routes.route_of("~q:fence"));
    CHECK_FALSE(routes.route_of("~q:view"));
    CHECK(routes.route_of("~q:d:1"));
    CHECK(routes.route_of("~q:other").has_value() == (consistency == Consistency::kNone));
  }
}

}  // namespace
}  // namespace quorate::cluster::migrations
