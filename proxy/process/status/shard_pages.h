// The parts of the status page that describe shards. Pure.
#pragma once

#include <cstdint>

#include "consensus/cluster/cluster_map.h"
#include "proxy/admin/status_reply.h"
#include "proxy/control/shards/shard_report.h"

namespace quorate::process {

struct ShardPages {
  const cluster::ClusterMap& map;
  control::Failing failing;
  const control::ProgressTable& progress;
  uint64_t unix_seconds;

  /// Sets the shards, the failovers and the warnings of a pool that has shards or losses.
  void describe(const cluster::Pool& pool, admin::PoolReply& reply) const;
  /// Sets the shard, the role, the lag and the refusal of a server of a shard.
  void describe(const cluster::Backend& backend, admin::BackendReply& reply) const;
};

}  // namespace quorate::process
