// ShardController: the failover of one shard. It asks its parts in the order of urgency: who is the
// primary (recovery.h, Switchover, Promotion), who is waited for (InSyncReplicas), the mark
// (MarkKeeper), the servers' state (managed_servers.h), who joins (ReplicaSync), and which proxies
// must be kept out (Fencing). All parts begin anew with each primary term.
//
// Under `none` these parts do not run: nothing fails over, and no mark is written. The controller
// only gives the servers their own settings back.
#pragma once

#include <functional>
#include <string>

#include "consensus/failover/fencing.h"
#include "consensus/failover/in_sync_replicas.h"
#include "consensus/failover/mark_keeper.h"
#include "consensus/failover/offset_history.h"
#include "consensus/failover/promotion.h"
#include "consensus/failover/replica_sync.h"
#include "consensus/failover/shard_servers.h"
#include "consensus/failover/switchover.h"

namespace quorate::failover {

class ShardController {
 public:
  ShardController(uint64_t number, cluster::PoolSerial pool, std::string name,
                  const std::function<cluster::Nonce()>& draw,
                  const cluster::MembersByBackend& answering_others)
      : pool_(pool), name_(std::move(name)), servers_(number, draw, answering_others) {}

  /// Does nothing unless the map or an answer is new, or a time has come. REQUIRES: `map` has the
  /// shard.
  void step(const cluster::ClusterMap& map, size_t servers_in_cluster, base::Instant now,
            Failover::Output& output);

  void on_poll_reply(LogicalTime request, ServerState server_state, base::Instant now);
  /// Returns the servers, for an answer after which the next step must run.
  ShardServers& wake() {
    due_ = {};
    return servers_;
  }

  ServerReport report_of(const cluster::ClusterMap& map, cluster::BackendSerial backend) const;

 private:
  struct PrimaryTerm {
    OffsetHistory offsets;
    Promotion promotion;
    Switchover switchover;
    InSyncReplicas in_sync_replicas;
    ReplicaSync replica_sync;
    MarkKeeper mark_keeper;
    Fencing fencing;
  };

  /// A server that a newer generation has taken. The whole shard is then left alone.
  struct Taken {
    cluster::BackendSerial backend{};
    uint32_t generation = 0;
  };

  void decide();
  void give_servers_back();

  cluster::PoolSerial pool_;
  std::string name_;
  ShardServers servers_;
  PrimaryTerm primary_term_;
  Taken taken_;
  cluster::BackendSerial primary_{};
  raft::Index stepped_ = 0;
  base::Instant stepped_at_{};
  base::Instant due_{};
};

}  // namespace quorate::failover
