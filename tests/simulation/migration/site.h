// Site: what all parts of a world share: the servers, the oracle and the committed maps. It stands
// in for Raft, and tells the oracle what each change means.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_change.h"
#include "consensus/group/output.h"
#include "tests/simulation/migration/oracle.h"

namespace quorate::migration_simulation {

inline constexpr cluster::PoolSerial kPool{1};

/// A committed map, and what follows from it.
struct Version {
  /// `before` is null for the first map.
  Version(cluster::ClusterMap its_map, const Version* before);

  cluster::ClusterMap map;
  Owners owners{};
  std::array<size_t, kGroups> primaries{};                ///< the server of each group
  std::array<std::optional<size_t>, kGroups> replicas{};  ///< those in sync
  Lineages at_pause{};                                    ///< when the last pause began

  const cluster::Pool& pool() const { return map.pools.begin()->second; }
  bool is_in(cluster::MigrationState state) const {
    return pool().migration && pool().migration->state == state;
  }
  size_t server_of(cluster::BackendSerial backend) const {
    return server_at(map.backends.at(backend).spec.address);
  }
  /// Returns the group of a node of the pool.
  size_t group_of(const std::string& node) const {
    return server_at(cluster::server_of_node(map, pool(), node)->spec.address) / 2;
  }
};

class Site {
 public:
  /// Begins with the map of a pool without a migration.
  Site(Scheduler& its_scheduler, Version first);

  const Version& latest() const { return versions_.back(); }
  bool has_replicas() const { return !latest().pool().shards.empty(); }
  group::Outcome commit(const cluster::Change& change);
  /// Returns true if the committed map has the process as a replica that is in sync.
  bool is_in_sync(const Process& process) const;
  /// Checks that the servers have the right values and files, and no copies unless a migration
  /// runs.
  void check();

  Scheduler& scheduler;
  Servers servers;
  Oracle oracle;
  std::function<void(const Version&)> on_commit;
  std::function<void()> on_cleanup;  ///< a runner begins to delete the copies

 private:
  std::vector<Process*> replicas_in_sync();
  void judge(const Version& before, const cluster::Change& change);

  std::deque<Version> versions_;
  const bool checks_maps_;  // that takes as long as all the rest of a world
};

}  // namespace quorate::migration_simulation
