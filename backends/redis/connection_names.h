// The names by which connections tell a server what they know, and the reading of those names. The
// code does no I/O.
//
//   q:proxy:WORKER:VIEW/POOL:EPOCH   a worker. consensus/failover/fencing.h explains the view.
//   q:copier:EPOCH:VIEW/POOL:EPOCH   the runner of a migration
//   q:leader:CLUSTER:GENERATION:TERM:NUMBER   a leader; see consensus/failover/server_command.h
//
// The part from "/" on fences migrations: see docs/internals/migration.md.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::redis {

inline constexpr std::string_view kWorkerName = "q:proxy:";
inline constexpr std::string_view kCopierName = "q:copier:";
inline constexpr std::string_view kLeaderName = "q:leader:";
/// The name of a connection that inspects a server. A plan does not take it for a foreign client.
inline constexpr std::string_view kInspectorName = "q:inspector";
/// The name of `quorate backup` and its like at a pool.
inline constexpr std::string_view kCommandLineName = "q:cli";

/// A sorted set in database 0. A member is a pool (cluster::fence_name_of), and its score is that
/// pool's Pool::migration_fence.
inline constexpr std::string_view kMigrationFenceKey = "~q:fence";
/// A migration puts a large orphaned key together under this prefix, before clients see it.
inline constexpr std::string_view kPartialKeyPrefix = "~q:partial:";

/// Returns the name of a worker's connection: "q:proxy:WORKER:VIEW". `worker` must be random.
std::string connection_name(uint64_t worker, uint32_t view);

std::string copier_name(uint64_t epoch, uint32_t view);

/// Returns the ids of the connections of each worker or copier that has no connection with a view
/// from `fence` on. `clients` is the text of CLIENT LIST, and may be hostile.
/// At a former primary, also returns the older connections of the other workers.
std::vector<uint64_t> outdated_connections(std::string_view clients, uint32_t fence,
                                           bool is_former_primary = false);

struct LeaderTerm {
  uint64_t cluster = 0;  ///< the upper half of the cluster's id
  uint64_t generation = UINT64_MAX;
  uint64_t term = UINT64_MAX;  ///< of Raft
};

std::string leader_name(const LeaderTerm& leader, uint64_t number);

/// Returns the ids of the connections of the cluster's earlier leaders, and those of `leader` whose
/// number is not in use. `clients` is the text of CLIENT LIST, and may be hostile.
std::vector<uint64_t> earlier_leader_connections(std::string_view clients, const LeaderTerm& leader,
                                                 const std::function<bool(uint64_t)>& is_in_use);

/// Returns the last part of a name: "/POOL:EPOCH".
std::string migration_suffix(std::string_view pool, uint64_t epoch);

/// Returns the ids of the connections whose name begins with `kind`, and ends with this pool and an
/// epoch below `epoch`. `clients` is the text of CLIENT LIST, and may be hostile.
std::vector<uint64_t> connections_before(std::string_view clients, std::string_view kind,
                                         std::string_view pool, uint64_t epoch);

}  // namespace quorate::redis
