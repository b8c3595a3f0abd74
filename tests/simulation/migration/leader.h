// Leader: a model of the health checks and of the shard controller. It sees the servers as they
// are, and is only slow. simulation/group and simulation/shards test the real ones.
#pragma once

#include <array>

#include "tests/simulation/migration/site.h"

namespace quorate::migration_simulation {

class Leader {
 public:
  explicit Leader(Site& site) : site_(site) {}

  /// Takes the group's steps after `delay`, one after the other, until none is left.
  void repair(size_t group, Duration delay);
  /// Takes all steps of the group now.
  void repair_at_once(size_t group);
  /// Each of these may do nothing. They take a living server for dead.
  void fail_over(size_t group);
  void drop_replica(size_t group);

 private:
  /// Each of these returns true if it has done something.
  bool step(size_t group);
  bool check_health(size_t group);
  bool choose_primary(cluster::Shard shard, size_t group);
  bool fill_replica(cluster::Shard shard, size_t group);

  const cluster::Shard* shard_of(size_t group) const;
  /// Returns the process with its backend, or nullopt if the pool does not have it in service.
  std::optional<cluster::ShardServer> in_service(const Process& process) const;
  void promote(cluster::Shard shard, Process& process);

  Site& site_;
  std::array<size_t, kGroups> awaited_from_{};  // the offset that the replica needs to be in sync
};

}  // namespace quorate::migration_simulation
