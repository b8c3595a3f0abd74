// ShardWords: reads the shards of a "pool" line, and keeps their views from plan to plan.
//
//   A+E       A is primary, and E is a replica that is in sync
//   A~E  A?E  E is awaited; E still joins
//   A>E       A switches over to E
//   A-E       E belongs to the shard, and is neither primary nor replica
//   A!+E      A is ejected
//   A.+E      a migration has the shard off the ring
//   A'+E      the shard names a second process of A; A'' names a third
//
// A shard's view begins at 1. It grows when another process is promoted, and when a replica becomes
// awaited, as in the cluster map.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "proxy/relay/shared/serving_plan.h"
#include "tests/simulation/relay/plans.h"

namespace quorate::conversation {

class ShardWords {
 public:
  /// Returns the servers of all shards, and sets the shards and replicas of `pool`.
  std::vector<simulation::BackendSpec> read(const std::vector<std::string_view>& words,
                                            relay::PoolPlan& pool);

  uint32_t min_copies = 1;  ///< the option min_copies= of the line

 private:
  std::vector<std::string> leaders_;  // by shard: the run_id of the last primary
};

}  // namespace quorate::conversation
