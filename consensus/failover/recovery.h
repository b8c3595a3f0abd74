// What `quorate member recover` means for a shard. The recovered map may be old, and the members
// that were left out may run again. ShardController calls these functions, which keep no state.
//
//   Recover ─► choose the newest data that answers ─► SetShard ─► promote ─► new primary term
//
// The shard always begins a new primary term, whose mark fences the older generation's proxies. A
// server with data from before is protected, unless the chosen data provably contains that data.
// Views alone prove nothing, because the older generation may have gone on with any server.
#pragma once

#include <cstdint>

#include "consensus/failover/shard_servers.h"

namespace quorate::failover {

/// Takes the next step towards the first primary term after a forced recovery. Returns false if
/// there is none to take, or if every copy has restarted while a server is silent. Promotion then
/// decides as it does after a power failure.
bool recover_shard(ShardServers& servers);

/// Returns true if the server has data from before the last forced recovery, and may have writes
/// that the shard has gone on without.
bool is_ahead_of_recovery(const cluster::Shard& shard, cluster::BackendSerial backend,
                          const ServerState& server);

/// Has Fencing give such servers a mark of this generation, so that an older one leaves them alone.
void fence_older_generation(ShardServers& servers);

/// Returns the generation that has taken a server of the shard away from this one, or 0. A server
/// cannot feign that, because only a mark with a true MAC counts.
uint32_t newer_generation_at(const ShardServers& servers, cluster::BackendSerial backend);

}  // namespace quorate::failover
