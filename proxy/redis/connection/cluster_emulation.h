// ClusterEmulation: CLUSTER, READONLY, READWRITE and ASKING in a pool with emulate_cluster. The
// proxy appears as one node with all slots, so that cluster-only clients work. The backends stay
// hidden.
#pragma once

#include <string>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class ClusterEmulation {
 public:
  ClusterEmulation(Core& relay, OwnReplies& replies) : relay_(relay), replies_(replies) {}

  Progress run(const Command& command);

 private:
  Core& relay_;
  OwnReplies& replies_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
