// ClusterEmulation: CLUSTER, READONLY, READWRITE and ASKING in a pool with emulate_cluster. The
// ready proxies appear as one shard with all slots, so that a client which asks all primaries gets
// each key once. In a quorum pool with the slots of Redis Cluster, each owner appears as a primary.
// The backends stay hidden.
#pragma once

#include <string>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/pool_server.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

/// Returns the index of the slot's owner in ClusterNodes::nodes. This proxy, with index 0, takes
/// the place of an owner that is not listed or not ready. REQUIRES: the pool shows its owners.
size_t node_of_slot(const PoolPlan& pool, uint16_t slot);

class ClusterEmulation {
 public:
  ClusterEmulation(Core& relay, OwnReplies& replies, PoolServer& server)
      : relay_(relay), replies_(replies), server_(server) {}

  /// Without `emulate_cluster`, replies like a server that has no cluster support.
  DispatchResult run(const Command& command);

 private:
  /// Returns true if the pool's servers take the command without cluster support.
  bool needs_no_cluster(const Command& command) const;

  Core& relay_;
  OwnReplies& replies_;
  PoolServer& server_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
