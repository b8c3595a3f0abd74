// The parts of the status page that describe shards. Pure.
#pragma once

#include <cstdint>

#include <nlohmann/json_fwd.hpp>

#include "consensus/cluster/cluster_map.h"
#include "proxy/control/shards/shard_report.h"

namespace quorate::process {

struct ShardPages {
  const cluster::ClusterMap& map;
  control::Failing failing;
  const control::ProgressTable& progress;
  uint64_t unix_seconds;

  /// Adds "shards", "failovers" and "warnings" to the object of a pool that has shards.
  void describe(const cluster::Pool& pool, nlohmann::ordered_json& json) const;
  /// Adds "shard", "role", the lag and the refusal to the object of a server of a shard.
  void describe(const cluster::Backend& backend, nlohmann::ordered_json& json) const;
};

}  // namespace quorate::process
