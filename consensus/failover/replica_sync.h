// ReplicaSync: makes the idle servers of a shard its replicas, one at a time.
//
//   admitted ─► SetShard: joining ─► SetReplicaPassword at the primary ─► ReplicaOf ─► link up
//            ─► ForgetPassword (upkeep.h) ─► five quick acks ─► SetShard: awaited, in a new view
//            ─► in sync (in_sync_replicas.h)
//
// A join overwrites the server. So a server with the shard's data must refuse writes first, and
// writes that it has taken outside the shard are recorded and read back.
//
// The password is new for each attempt and lives only here, so a new leader begins again at
// SetReplicaPassword. A replica whose link has broken comes this way, too; Redis then resumes from
// its backlog.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "consensus/failover/shard_servers.h"

namespace quorate::failover {

class ReplicaSync {
 public:
  void step(ShardServers& servers);
  /// Returns the refusal of a server, and its failed attempts.
  ServerReport report_of(cluster::BackendSerial backend) const;

 private:
  struct Record {
    std::string run_id;  // another process begins with a clean record
    std::string refusal;
    std::string failure;
    uint32_t failures = 0;
    base::Instant next_attempt{};
  };
  struct Attempt {
    cluster::ShardServer server;
    cluster::Nonce password;
    base::Instant began_at{};
    base::Instant progress_at{};
    LogicalTime password_sent = 0;
    LogicalTime replica_of_sent = 0;
    LogicalTime detached = 0;  // only for a server that has diverged
    bool has_synced = false;
    bool is_loading = false;  // at the last poll
    uint32_t loads = 0;       // since `replica_of_sent`
    base::Instant linked_at = base::kNever;
    uint32_t acks = 0;
    LogicalTime round = 0;           // the next ack is of a poll of the primary after this moment
    std::optional<uint64_t> mark{};  // the primary's offset at that poll
    base::Instant marked_at{};
    bool is_late = false;  // a poll of the replica has missed the mark
  };

  void admit(ShardServers& servers, bool may_begin);
  void pursue(ShardServers& servers, const cluster::ShardReplica& replica, Attempt& attempt);
  void connect(ShardServers& servers, Attempt& attempt, const ServerState& seen);
  void await_link(ShardServers& servers, Attempt& attempt, const ServerState& seen);
  void count_acks(ShardServers& servers, Attempt& attempt, const ServerState& seen);
  void fail(ShardServers& servers, const Attempt& attempt, const std::string& why);

  std::map<cluster::BackendSerial, Record> records_;
  std::optional<Attempt> attempt_;
};

}  // namespace quorate::failover
