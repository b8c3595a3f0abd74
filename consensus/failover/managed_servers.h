// Holds the servers of a shard in the state that the map asks for, whichever is the primary: the
// settings and the forgotten password. A server that leaves gets its own settings back. Each
// function compares polled states with the map, and keeps no state. ShardController calls them.
#pragma once

#include "consensus/failover/offset_history.h"
#include "consensus/failover/shard_servers.h"

namespace quorate::failover {

/// Records in `next` that the process `seen` is admitted, with its own settings if it is new.
void begin_managing(const ShardServers& servers, cluster::Shard& next,
                    cluster::BackendSerial backend, const ServerState& seen);

/// Sets ManagedServer::rewrites, before the server gets a replication password.
void note_rewrites(cluster::Shard& next, cluster::BackendSerial backend, const ServerState& seen);

/// Returns true if the server has the setting by which the cluster makes it refuse all writes.
bool refuses_writes(const ServerState& seen);

/// Corrects the settings of all managed servers, and releases those that have left.
void keep_servers(ShardServers& servers, const OffsetHistory& offsets);
/// Releases all managed servers, also the primary. REQUIRES: the shard has no replicas.
void release_servers(ShardServers& servers);

}  // namespace quorate::failover
