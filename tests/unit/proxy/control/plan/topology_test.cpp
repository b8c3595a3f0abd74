// The changes of the cluster map that must reach the workers.
#include "proxy/control/plan/io/topology.h"

#include <doctest/doctest.h>

#include "consensus/cluster/cluster_change.h"
#include "consensus/cluster/replica_table.h"

namespace quorate::control {
namespace {

TEST_CASE("the plan is rebuilt if only the cluster version has risen, but not for a new index") {
  Topology topology;
  cluster::ClusterMap map;
  ++map.index;
  CHECK_FALSE(topology.set_map(std::make_shared<cluster::ClusterMap>(map)));
  ++map.cluster_version;
  CHECK(topology.set_map(std::make_shared<cluster::ClusterMap>(map)));
  topology.build_plan({}, {}, {});
  CHECK(topology.plan().cluster_version == map.cluster_version);
}

TEST_CASE("an observer that comes or goes changes no plan and no table of slots") {
  Topology topology;
  cluster::ClusterMap map;
  const auto changes_plan = [&](const cluster::Change& change) {
    const auto done = cluster::apply(map, map.index + 1, change);
    REQUIRE_MESSAGE(done.ok(), done.error().text);
    return topology.set_map(std::make_shared<cluster::ClusterMap>(map));
  };
  changes_plan(cluster::FoundCluster{{1, 1}});
  changes_plan(cluster::RaiseVersion{4});
  changes_plan(cluster::AddMember{"a", "a:1"});
  changes_plan(cluster::DefinePool{
      .spec = {.name = "q", .consistency = cluster::Consistency::kQuorum, .replicas = 3},
      .backends = {{.name = "r", .address = "r:1"},
                   {.name = "s", .address = "s:1"},
                   {.name = "t", .address = "t:1"}}});
  const cluster::Pool& pool = *map.find_pool("q");
  map.pools[cluster::PoolSerial{9}].shards.emplace_back();
  CHECK(changes_plan(cluster::OpenSession{
      .nonce = {1, 1}, .member = cluster::MemberId{1}, .name = "a", .coordinator = true}));
  const auto table = cluster::ReplicaTable::build(map, pool);
  CHECK_FALSE(changes_plan(cluster::OpenSession{.nonce = {2, 2}, .name = "o"}));
  CHECK(cluster::ReplicaTable::build(map, pool)->says_the_same_as(*table));
  CHECK_FALSE(changes_plan(cluster::EndSession{cluster::SessionId{2}, cluster::SessionEnd::kLost}));
}

TEST_CASE("the plan is not rebuilt for the progress of a migration, or for a count of orphans") {
  Topology topology;
  cluster::ClusterMap map;
  cluster::Pool& pool = map.pools[cluster::PoolSerial{1}];
  pool.migration = cluster::Migration{};
  CHECK(topology.set_map(std::make_shared<cluster::ClusterMap>(map)));
  pool.migration->progress.keys_copied = pool.orphans.count = 5;
  CHECK_FALSE(topology.set_map(std::make_shared<cluster::ClusterMap>(map)));
  pool.migration->state = cluster::MigrationState::kPaused;
  CHECK(topology.set_map(std::make_shared<cluster::ClusterMap>(map)));
}

}  // namespace
}  // namespace quorate::control
