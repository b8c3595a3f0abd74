// The unclean election: no replica is in sync, so the shard goes on with the newest data that any
// of its servers has, as after a power failure. Writes may be lost. Promotion calls this.
//
//   wait for each server that may have newer data ─► compare (data_order.h)
//     ─► record the rollback, and protect each server that may have later writes ─► promote
//
// A replica that has skipped commands is not in sync, but an empty server is never preferred to it.
#pragma once

#include "consensus/failover/election.h"

namespace quorate::failover {

/// Returns true if only diverged replicas have keys, because the primary's process is gone and has
/// kept no files. A refused connection may also be a firewall's, so only `async`, which may lose
/// writes, believes it.
bool is_waiting_in_vain(const ShardServers& servers);

/// Takes the next step. `is_demoted` is true if the primary's server has been a replica, or has had
/// other data. REQUIRES: that server answers, is given up, or is waited for in vain.
void elect_unclean(ShardServers& servers, Election& election, bool is_demoted);

}  // namespace quorate::failover
