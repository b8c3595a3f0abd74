// The first primary of a shard. The map knows nothing about the servers' data yet, so the server
// that the pool names first is taken, unless another one shows better data. Promotion calls this.
#pragma once

#include "consensus/failover/election.h"

namespace quorate::failover {

/// Takes the next step towards the first primary term. REQUIRES: the shard is not open.
void open_shard(ShardServers& servers, Election& election);

void add_unverified(cluster::Shard& shard, cluster::BackendSerial backend);

/// Keeps Shard::unverified current. A server that was slow to start may have the keys that the
/// empty primary lacks.
class UnverifiedServers {
 public:
  void step(ShardServers& servers);

 private:
  LogicalTime full_seen_ = 0;  // since when a server with keys is seen beside an empty primary
};

}  // namespace quorate::failover
