// ClusterEmulation: CLUSTER, READONLY, READWRITE and ASKING in a pool with emulate_cluster. The
// proxy appears as one node with all slots, so that cluster-only clients work. The backends stay
// hidden.
#pragma once

#include <string>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/pool_server.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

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
