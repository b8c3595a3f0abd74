// PrefixRouter: the filter that takes a command to the pool that has its keys, if the client's own
// pool has rules that name other pools.
//
//   enter(): session.pool = the key's pool --> any family --> leave()
//
// The families need not know of rules: they serve session.pool. session.pool is restored after the
// dispatch, so commands for several pools are in flight together. Only a blocking command that runs
// in steps keeps the other pool until BlockingRounds ends it. Everything that belongs to the client
// (users, limits, pauses, scripts, channels) uses session.listener_pool.
//
// Invariants: a command without keys stays in the listener's pool. A transaction belongs to the
// pool of its first command. A command that no single pool can execute is split
// (prefixes/cross_pool_commands.h), or is refused before anything is sent. In another pool a client
// reaches only the keys that the rules put there, also by a script (guarded_scripts.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/paused_writes.h"
#include "proxy/redis/filters/filter.h"
#include "proxy/redis/prefixes/cross_pool_commands.h"
#include "proxy/redis/prefixes/cross_pool_listings.h"
#include "proxy/redis/prefixes/target_pools.h"
#include "proxy/redis/pushes/invalidations.h"

namespace quorate::redis {

struct PrefixRouterDependencies {
  Core& relay_;
  Invalidations& invalidations_;
  OwnReplies& replies_;
  PausedWrites& paused_writes_;
  CrossPoolCommands& commands_;
  CrossPoolListings& listings_;
};

class PrefixRouter final : public Filter, PrefixRouterDependencies {
 public:
  explicit PrefixRouter(const PrefixRouterDependencies& dependencies)
      : PrefixRouterDependencies(dependencies) {}

  bool is_needed(const PoolPlan& pool) const override { return pool.routes_keys; }
  DispatchResult run(const Command& command, const Next& next) override;

 private:
  /// Returns nothing if session.pool now serves the command. Otherwise the command was split or
  /// refused, or has to wait.
  Stop enter(const Command& command);
  void leave(const Command& command, DispatchResult progress);
  Stop enter_without_keys(const Command& command);
  Stop enter_pool(const Command& command, cluster::PoolId pool);
  DispatchResult split(const Command& command);
  /// Returns the client's error if `pool` cannot execute the command as it was meant.
  std::optional<std::string> refusal_in(cluster::PoolId pool, const Command& command) const;
  /// Records what a command has done in other pools, for WAIT and CLIENT TRACKING.
  void note_sent_elsewhere(const Command& command);
  const PoolPlan& plan_of(cluster::PoolId pool) const { return *relay_.pools[pool].plan; }

  uint32_t slot_ = 0;  // the reply slot of the command that is being dispatched
};

}  // namespace quorate::redis
