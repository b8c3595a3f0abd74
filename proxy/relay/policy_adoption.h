// PolicyAdoption: follows the commands that a worker has taken under key policies that were
// replaced since. A rollout goes on when these have ended (docs/internals/rollout.md). A migration
// of memcached items waits in the same way for the commands of an earlier ring.
//
// Nothing is counted for each command: at a change, the class notes the open slots of each session.
// If a rollout has gone on without the worker, its old commands are ended, and never sent.
#pragma once

#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/relay/core.h"

namespace quorate::relay {

class PolicyAdoption {
 public:
  explicit PolicyAdoption(Core& core) : core_(core) {}

  /// REQUIRES: all pools have the plan that follows `former`, and no request was sent under it.
  void adopt(const ServingPlan* former);
  void on_time();
  bool has_old_commands() const { return !sessions_.empty(); }

 private:
  struct OldSession {
    base::SlabId id;
    cluster::PoolId pool;
    base::Instant since;
    uint32_t end;   ///< the slots before this one have old commands
    bool in_multi;  ///< the transaction is old too, so `end` is not known yet
  };

  void note_rules();
  void note_sessions(cluster::PoolId pool);
  void end_old_commands(cluster::PoolId pool);
  /// Returns true if the session has no old command left. A deadline that is over ends them.
  bool has_finished(OldSession& old);

  Core& core_;
  std::vector<OldSession> sessions_;
  /// A listener's pool, and a pool that one of its rules has named. A command may outlast its rule.
  std::set<std::pair<cluster::PoolId, cluster::PoolId>> routes_;
};

}  // namespace quorate::relay
