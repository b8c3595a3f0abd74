// The state of shards in the operator's words. The status page, /readyz, the metrics and the log
// all use these functions, so that they agree. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/control/loss_report.h"
#include "proxy/control/shards/progress_table.h"
#include "proxy/relay/shared/shard_facts.h"

namespace quorate::control {

/// The backends whose health checks fail at this proxy. The map does not show them all, because
/// min_up keeps the last server of a pool from being ejected.
using Failing = std::set<cluster::BackendSerial>;

/// Returns the number of servers that have the shard's data, and are neither ejected nor failing:
/// the primary, and the replicas that are in sync.
uint32_t copies_of(const cluster::ClusterMap& map, const Failing& failing,
                   const cluster::Shard& shard);
/// Returns true if the pool is meant to survive the loss of a server, and the shard has one left.
bool has_only_one_copy(const cluster::Pool& pool, uint32_t copies);

/// Returns "primary", "in-sync", "awaited", "joining", or "idle" for a server without a role.
const char* role_in(const cluster::Shard& shard, cluster::BackendSerial backend);
/// Returns the refusal with the failed joins and the time to the next attempt, or nullopt.
std::optional<std::string> join_refusal_text(const cluster::JoinRefusal& join_refusal,
                                             uint64_t unix_seconds);

/// Returns a line for each shard that lacks a second copy, and for each server with a refusal.
std::vector<std::string> shard_warnings(const cluster::ClusterMap& map, const Failing& failing,
                                        const cluster::Pool& pool, uint64_t unix_seconds);
/// Returns the words about a server whose min-replicas-to-write is `replicas`, in a pool that needs
/// fewer. `waits`: the pool has consistency "all". `servers`: those of the pool's smallest shard.
std::string note_on_min_replicas(uint32_t replicas, bool waits, size_t servers);
/// Returns a line if a shard of three servers needs only one copy although min_copies is not set,
/// and one if the pool acknowledges writes that a server's own min-replicas-to-write would refuse.
std::vector<std::string> notes_on_copies(const cluster::ClusterMap& map, const cluster::Pool& pool);
/// Returns the pool's lines of /readyz?verbose; none for a pool without replicas.
std::vector<std::string> shard_readiness(const cluster::ClusterMap& map, const Failing& failing,
                                         const cluster::Pool& pool, uint64_t unix_seconds);

relay::ShardFacts shard_facts(const cluster::ClusterMap& map, const Failing& failing,
                              const ProgressTable& progress, uint64_t unix_seconds);

/// Returns the metrics of all shards and losses.
std::string render_shard_metrics(const cluster::ClusterMap& map, const Failing& failing,
                                 const ProgressTable& progress, bool is_compact);

}  // namespace quorate::control
