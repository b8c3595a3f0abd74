// ShardLog: writes the changes of shards to this proxy's log, by comparing each map with the last.
// The first map is history: only its refusals, which still last, are logged.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

class ShardLog {
 public:
  /// REQUIRES: the first map is not one that a starting member replays.
  void on_map(const cluster::ClusterMap& map);

 private:
  struct KnownPool {
    std::map<std::string, cluster::Shard> shards;
    std::map<uint64_t, cluster::LossStage> losses;
    std::map<cluster::BackendSerial, cluster::JoinRefusal> join_refusals;
  };

  KnownPool compare(const cluster::ClusterMap& map, const cluster::Pool& pool,
                    const KnownPool& before) const;

  std::optional<cluster::Index> index_;  ///< of the last map
  std::map<cluster::PoolSerial, KnownPool> pools_;
};

}  // namespace quorate::control
