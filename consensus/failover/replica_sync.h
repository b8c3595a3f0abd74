// ReplicaSync: makes the idle servers of a shard its replicas, one at a time.
//
//   admitted ─► SetShard: joining ─► SetReplicaPassword at the primary ─► ReplicaOf ─► link up
//            ─► ForgetPassword (managed_servers.h) ─► five quick acks ─► SetShard: awaited,
//               in a new view ─► in sync (in_sync_replicas.h)
//
// A join overwrites the server. So a server with the shard's data must refuse writes first, and
// stays out if it has taken writes outside the shard (admission.h).
//
// The password is new for each attempt and lives only here, so a new leader begins again at
// SetReplicaPassword. A replica whose link has broken comes this way, too; Redis then resumes from
// its backlog.
//
// Below min_copies, clients wait for the join. So a join that gets no link at once, as in a full
// resync, yields to a replica that may need only a partial resync.
//
// A server that has diverged gets a full resync, and keeps its keys until the snapshot has arrived.
// If it diverges again, each further resync waits twice as long.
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
    bool has_diverged = false;
    bool has_yielded = false;  // since it was last in sync
  };
  /// The full resyncs of one process that has diverged. They outlast a join that succeeds.
  struct Resyncs {
    std::string run_id;
    uint32_t count = 0;
    base::Instant ended_at{};  // of the last one

    base::Instant next_attempt() const;
  };
  struct Attempt {
    cluster::ShardServer server;
    cluster::Nonce password;
    base::Instant began_at{};
    base::Instant progress_at{};
    LogicalTime password_sent = 0;
    LogicalTime replica_of_sent = 0;
    LogicalTime detached = 0;                // only for a server that has diverged
    std::optional<uint64_t> apply_errors{};  // likewise: its count before the full resync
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
  /// Returns true if `backend` should join in place of the server that is joining.
  bool may_go_first(const ShardServers& servers, cluster::BackendSerial backend,
                    const ServerState& seen) const;
  void pursue(ShardServers& servers, const cluster::ShardReplica& replica, Attempt& attempt);
  void connect(ShardServers& servers, Attempt& attempt, const ServerState& seen);
  /// Returns true if the next REPLICAOF brings a full resync, which empties the server only at its
  /// end.
  bool prepare_full_resync(ShardServers& servers, Attempt& attempt, const ServerState& seen);
  void await_link(ShardServers& servers, Attempt& attempt, const ServerState& seen);
  void count_acks(ShardServers& servers, Attempt& attempt, const ServerState& seen);
  void fail(ShardServers& servers, const Attempt& attempt, const std::string& why);

  std::map<cluster::BackendSerial, Record> records_;
  std::map<cluster::BackendSerial, Resyncs> resyncs_;
  std::optional<Attempt> attempt_;
};

}  // namespace quorate::failover
