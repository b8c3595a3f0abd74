// PoolExits: ends one worker's service of the pools that the configuration file no longer has.
//
//   served ─ Presence changes ─► its clients finish ─ take_finished() ─► a plan without the pool
//                                (PoolPlan::exit_timeout)                (forget)
//
// The pool stays in the plan meanwhile, so its backends answer as before. Clients of other pools
// may finish what a rule by prefix has sent there. After forget(), a new pool may get the same id.
//
// Called by Relay.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "proxy/relay/clients/disconnects.h"
#include "proxy/relay/core.h"

namespace quorate::relay {

/// Says that a worker no longer needs a pool with Presence::kLeaving.
struct FinishedExit {
  cluster::PoolId pool;
  uint64_t exit;  ///< PoolPlan::exit
};

class PoolExits {
 public:
  PoolExits(Core& core, Disconnects& disconnects) : core_(core), disconnects_(disconnects) {}

  /// Begins or cancels the exit of a pool whose plan was just adopted.
  void adopt(const PoolPlan& pool);
  /// Closes all links of a pool that the plan no longer has. REQUIRES: its backends are removed.
  void forget(cluster::PoolId pool);
  /// Frees the links that forget() has closed. REQUIRES: the io layer has flushed since then.
  void free_links();
  void on_time();
  std::vector<FinishedExit> take_finished();

 private:
  struct Exit {
    uint64_t number = 0;
    base::Instant deadline{};
    bool is_finished = false;
  };

  /// Returns true if the pool has no more work. With `is_late`, closes the clients that are left.
  bool is_done(const PoolPlan& pool, bool is_late);
  bool has_requests(cluster::PoolId pool) const;
  /// Returns true if the clients of another pool, which also leaves, may still send keys here.
  bool is_named_by_rule(cluster::PoolId pool) const;

  Core& core_;
  Disconnects& disconnects_;
  std::map<cluster::PoolId, Exit> exits_;
  std::vector<FinishedExit> finished_;
  std::vector<cluster::PoolId> forgotten_;  // their links are not freed yet
  base::Instant next_check_ = base::kNever;
};

}  // namespace quorate::relay
