// InSyncReplicas: watches the replicas that are waited for. It marks one as in sync once it shows
// the view, and drops one that no longer replicates.
//
// A replica whose link is down looks the same whether the link or the primary has died, and in the
// second case it has the only copy. So a replica is dropped only if the primary has answered a poll
// that began after the doubt.
//
// A replica that was dropped when fewer than min_copies copies remained has every acknowledged
// write (Shard::eligible). If the primary then fails, that replica is in sync again, and is
// promoted.
#pragma once

#include <map>

#include "consensus/failover/offset_history.h"
#include "consensus/failover/shard_servers.h"

namespace quorate::failover {

/// Returns true if it has proposed. Records in the map what decides whether a replica may be
/// promoted: refusal_for_promotion(), and commands that it has skipped. A replica that has skipped
/// one is dropped at once, also if its primary is dead. Also records whether each server is
/// persistent.
bool note_fitness(ShardServers& servers);

/// Proposes the shard without the replica, in a new view.
void drop_replica(ShardServers& servers, cluster::BackendSerial backend);

/// Returns true if it has proposed. Puts an eligible replica back in sync when the primary is gone.
/// That is safe at any time: a proxy that knows the new view waits for this replica again.
bool reinstate_eligible(ShardServers& servers);

class InSyncReplicas {
 public:
  void step(ShardServers& servers, const OffsetHistory& offsets);

 private:
  std::map<cluster::BackendSerial, LogicalTime> doubts_;
  std::map<cluster::BackendSerial, LogicalTime> rewritten_;  // the leader's CONFIG REWRITE
};

}  // namespace quorate::failover
