// What the mark at a server of a shard means: the shard's own data, foreign data, or a forgery.
//
// A client's script can write any mark, and can repeat a true one. But it cannot restart a server,
// give it other data by replication, or change its claim (data_mark.h). So the leader knows the
// data of a process that the map names, until another cluster or a newer generation claims that
// server or its primary. A wrong mark in such data is forged, and counts as missing. Any other mark
// is believed. A process of the shard that others have claimed is foreign, also without a mark.
#pragma once

#include <string>

#include "consensus/cluster/cluster_map.h"
#include "consensus/failover/server_state.h"

namespace quorate::failover {

/// Returns true if the server's data has come from the stream of the shard's primary.
bool shares_history(const cluster::Shard& shard, const ServerState& seen);

/// Sets `view`, `is_foreign`, `has_known_data` and `is_forged`. `of_primary` is the claim that the
/// shard's primary has shown last.
void judge_mark(const cluster::ClusterMap& map, const cluster::Pool& pool,
                const cluster::Shard& shard, cluster::BackendSerial backend,
                const cluster::Claim& of_primary, ServerState& seen);

/// Returns whose data the server has, and what to do. REQUIRES: `seen` is judged to be foreign.
std::string refusal_for_mark(const cluster::ClusterMap& map, const cluster::Backend& backend,
                             const ServerState& seen);

}  // namespace quorate::failover
