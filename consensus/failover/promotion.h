// Promotion: finds a primary for a shard that is not open, or whose primary is dead, has restarted,
// or has been made a replica.
//
//   a replica is in sync ──► the one with the most data ───┐
//                                                          ├─► REPLICAOF NO ONE ─► mark ─► SetShard
//   none is, and the primary's server is back              │
//                        ──► the server with the newest ───┘
//                            data; all others are protected
//
// A replica that has skipped commands is not in sync, but an empty server is never preferred to it.
// Each step is read from the server, so a new leader finishes what its predecessor began.
#pragma once

#include <optional>
#include <string>

#include "consensus/failover/shard_servers.h"

namespace quorate::failover {

/// Returns true if `seen` shows the process that got in sync, and that it still has that data.
bool can_become_primary(const ShardServers& servers, const cluster::ShardReplica& replica,
                        const ServerState& seen);

/// Returns false if the server's replica-priority forbids its promotion.
bool is_promotable(const ServerState& seen);

/// Takes the next step towards making `backend` the primary. REQUIRES: `seen` is its polled state.
void promote(ShardServers& servers, cluster::BackendSerial backend, const ServerState& seen);

class Promotion {
 public:
  /// Returns true if the shard is between two primaries, so that no replica may join or leave.
  bool step(ShardServers& servers);

  /// Returns why the shard cannot get a primary, if `backend` is the reason.
  std::optional<std::string> join_refusal_of(cluster::BackendSerial backend) const {
    if (backend == blocking_server_) return join_refusal_;
    return std::nullopt;
  }

 private:
  enum class Search : uint8_t { kBusy, kBlocked, kNoCandidate };

  bool is_primary_lost(const ShardServers& servers);
  Search promote_replica(ShardServers& servers);
  bool continue_with_chosen(ShardServers& servers);
  bool has_stable_offset(ShardServers& servers, cluster::BackendSerial backend,
                         const ServerState& seen) const;
  bool has_seen_all(ShardServers& servers) const;
  bool waits_for_adopted_copy(const ShardServers& servers);
  void open_shard(ShardServers& servers);
  void verify_servers(ShardServers& servers);
  void drop_restarted(ShardServers& servers) const;
  void begin_again(ShardServers& servers);
  void set_blocker(cluster::BackendSerial backend, std::string words);

  LogicalTime began_ = 0;  // 0 while the primary is in order
  base::Instant began_at_{};
  bool was_lost_ = false;    // at the last step that looked for a primary
  bool is_demoted_ = false;  // the last poll of the primary showed a replica or foreign data
  LogicalTime full_seen_ =
      0;  // since when a server with keys is seen beside an empty first primary
  std::optional<cluster::ShardServer> chosen_;
  cluster::BackendSerial blocking_server_{};
  std::string join_refusal_;
};

}  // namespace quorate::failover
