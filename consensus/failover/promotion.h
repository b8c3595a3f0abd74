// Promotion: finds a primary for a shard that is not open, or whose primary is dead, has restarted,
// or has been made a replica. docs/internals/shards.md has the table of its states.
//
// Each step reads the state from the map and the servers, so a new leader finishes what its
// predecessor began. ShardController calls it.
#pragma once

#include <optional>
#include <string>

#include "consensus/failover/election.h"
#include "consensus/failover/first_primary.h"

namespace quorate::failover {

/// Returns true if the map says that the replica has every acknowledged write.
bool is_candidate(const cluster::ShardReplica& replica);

/// Returns true if `seen` shows the process that got in sync, and that it still has that data.
bool can_become_primary(const ShardServers& servers, const cluster::ShardReplica& replica,
                        const ServerState& seen);

/// Takes the next step towards making `backend` the primary: REPLICAOF NO ONE, then the mark, then
/// SetShard. REQUIRES: `seen` is its polled state.
void promote(ShardServers& servers, cluster::BackendSerial backend, const ServerState& seen);

class Promotion {
 public:
  /// Returns true if the shard is between two primaries, so that no replica may join or leave.
  bool step(ShardServers& servers);

  /// Returns why the shard cannot get a primary, if `backend` is the reason.
  std::optional<std::string> join_refusal_of(cluster::BackendSerial backend) const {
    return election_.refusal_of(backend);
  }

 private:
  enum class State : uint8_t {
    kServing,          ///< the primary is the process that the map names, and is in service
    kOpening,          ///< the shard has never had a primary (first_primary.h)
    kChoosing,         ///< the replicas that are in sync get a moment to answer and to catch up
    kPromoting,        ///< one of them is chosen
    kBlocked,          ///< a process has all writes, but cannot serve now
    kAwaitingPrimary,  ///< only the primary may have all writes, and it is away
    kUnclean,          ///< no process has all writes (unclean_election.h)
  };

  State next_state(ShardServers& servers);
  /// Returns true if the primary's process has ended, or no longer has the shard's data.
  bool is_primary_lost(const ShardServers& servers);
  /// Returns false if no replica is chosen, or if the chosen one has failed.
  bool keeps_chosen(const ShardServers& servers);
  /// Returns nullopt if no replica can have all writes.
  std::optional<State> choose_replica(ShardServers& servers);

  Election election_;
  UnverifiedServers unverified_servers_;
  std::optional<cluster::ShardServer> chosen_;
  cluster::BackendSerial last_chosen_{};
  uint32_t used_view_ = 0;   // the map must reach it before that server is promoted
  bool is_lost_ = false;     // is_primary_lost() at the last step without a chosen replica
  bool is_demoted_ = false;  // the last poll of the primary showed a replica or foreign data
};

}  // namespace quorate::failover
