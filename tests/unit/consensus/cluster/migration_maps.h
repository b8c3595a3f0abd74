// Maps with a migration, and the changes of its runner.
#pragma once

#include "tests/unit/consensus/cluster/maps.h"

namespace quorate::cluster::migrations {

inline constexpr PoolSerial kPool{1};
inline constexpr SessionId kRunner{1};

inline const Pool& pool_in(const ClusterMap& map) { return map.pools.at(kPool); }
inline BackendSpec server(const std::string& name) {
  return {.name = name, .address = name + ":1"};
}

/// Returns a map with one session, and a pool whose nodes are the letters of `names`.
inline ClusterMap idle_map(const std::string& names, Consistency consistency = Consistency::kNone,
                           const ring::PlacementSpec& placement = {}) {
  ClusterMap map;
  done(map, RaiseVersion{3});
  done(map, OpenSession{.nonce = {1, 1}});
  DefinePool pool{.spec = {.name = "p", .consistency = consistency, .placement = placement}};
  for (const char name : names) pool.backends.push_back(server({name}));
  done(map, pool);
  return map;
}

/// Returns the migration to these nodes. It adds the holders that the pool lacks.
inline BeginMigration migration_to(const ClusterMap& map, const std::vector<MigrationNode>& nodes) {
  BeginMigration change{kPool, ring_of(map, pool_in(map)), {pool_in(map).spec.placement, nodes}};
  for (const MigrationNode& node : nodes) {
    if (map.find_backend(kPool, node.holder) == nullptr)
      change.added.push_back(server(node.holder));
  }
  return change;
}

/// Begins the migration, and lets its new servers pass their health checks.
inline void start(ClusterMap& map, const BeginMigration& change) {
  done(map, change);
  for (const BackendSpec& spec : change.added) done(map, ready(map, spec.name));
}

inline SetMigrationState step_to(const ClusterMap& map, MigrationState state) {
  return {kPool, pool_in(map).migration->epoch, state, kRunner, true};
}

}  // namespace quorate::cluster::migrations
