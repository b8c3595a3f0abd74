// ShardGuard: the filter that refuses commands which could break the replication of a shard, such
// as REPLICAOF and SWAPDB. It also keeps writes from
// a shard that has fewer copies than its min_copies.
#pragma once

#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/filters/filter.h"

namespace quorate::redis {

class ShardGuard final : public Filter {
 public:
  ShardGuard(Core& relay, OwnReplies& replies) : relay_(relay), replies_(replies) {}

  bool is_needed(const PoolPlan& pool) const override { return !pool.shards.empty(); }
  DispatchResult run(const Command& command, const Next& next) override;

 private:
  Stop check_copies(const Command& command);

  Core& relay_;
  OwnReplies& replies_;
};

}  // namespace quorate::redis
