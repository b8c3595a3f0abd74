// The changes of the cluster map that must reach the workers.
#include "proxy/control/plan/io/topology.h"

#include <doctest/doctest.h>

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
