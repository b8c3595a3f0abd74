// Shard: one node of a pool's ring that several servers keep, as a primary and its replicas.
//
// The ring hashes the shard's name, whichever server is the primary. The servers of a shard are the
// pool's backends that name the shard (shard_name_of). A server that is neither primary nor replica
// waits for its turn. Only SetShard changes the roles of the servers.
//
// Invariants: primary and replicas are different servers of this shard; since <= view and
// fence <= view; the index, the view and the fence never go back.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/cluster/data_mark.h"
#include "consensus/cluster/topology.h"

namespace quorate::cluster {

/// The most servers of one shard: a primary, two replicas, and one that replaces another.
inline constexpr size_t kMaxShardServers = 4;

/// The largest index and the largest view of a shard.
inline constexpr uint32_t kMaxShardNumber = UINT32_MAX - 1;

/// The beginning of the channels on which proxies publish at a primary and listen at a replica.
inline constexpr std::string_view kAckChannelPrefix = "~q:e:";

/// One process of a server. A server that has restarted is another ShardServer.
struct ShardServer {
  BackendSerial backend{};
  std::string run_id;  ///< empty only for a primary whose process the leader has not chosen yet

  bool operator==(const ShardServer&) const = default;
};

enum class ReplicaStage : uint8_t {
  kJoining,  ///< it is being filled, and nobody waits for it
  kAwaited,  ///< replies of `all` wait for it, but it may lack older writes
  kInSync,   ///< it has every acknowledged write of `all`, and so it may be promoted
};

constexpr const char* to_string(ReplicaStage stage) {
  switch (stage) {
    case ReplicaStage::kJoining: return "joining";
    case ReplicaStage::kAwaited: return "awaited";
    case ReplicaStage::kInSync: return "in-sync";
  }
  return "?";
}

struct ShardReplica {
  ShardServer server;
  ReplicaStage stage = ReplicaStage::kJoining;
  bool is_promotable = true;  ///< false with replica-priority 0, a Sentinel, and the like

  bool operator==(const ShardReplica&) const = default;
};

/// The settings of a Redis server that the group may change while the server is in a shard.
struct ServerLimits {
  uint32_t min_replicas = 0;   ///< min-replicas-to-write
  uint32_t max_lag_s = 10;     ///< min-replicas-max-lag
  bool serves_stale = true;    ///< replica-serve-stale-data
  uint32_t sync_delay_s = 0;   ///< repl-diskless-sync-delay
  uint64_t backlog_bytes = 0;  ///< repl-backlog-size
  uint64_t hard_bytes = 0;     ///< client-output-buffer-limit replica HARD SOFT SECONDS
  uint64_t soft_bytes = 0;
  uint32_t soft_s = 0;
  bool is_read_only = true;        ///< replica-read-only
  bool ignores_max_memory = true;  ///< replica-ignore-maxmemory

  bool operator==(const ServerLimits&) const = default;
};

/// How far a server had come when the cluster last knew all its writes.
struct Checkpoint {
  bool is_set = false;
  uint64_t writes = 0;  ///< the calls of write commands, from INFO commandstats
  uint64_t offset = 0;  ///< in the server's own replication stream

  bool operator==(const Checkpoint&) const = default;
};

/// A Redis server that the group has changed, and must change back when the server leaves.
struct ManagedServer {
  /// The value of `protected_above` for a server whose data may be replaced.
  static constexpr uint32_t kNotProtected = UINT32_MAX;
  /// The value of `protected_after` if no server can have more of that view than the primary.
  static constexpr uint64_t kHasAllOfView = UINT64_MAX;
  /// The values of `rewrites` if the server's file has no password, and if it must be rewritten.
  static constexpr uint64_t kNoPassword = UINT64_MAX;
  static constexpr uint64_t kSavedPassword = UINT64_MAX - 1;

  /// The process that was admitted last. The backend may be gone.
  ShardServer server;
  std::string address;  ///< outlives the backend
  ServerLimits own;     ///< the operator's settings
  /// The server is never emptied while it holds a view above this one: the primary began again
  /// from data of this view, so the server may have the only copy of later writes.
  uint32_t protected_above = kNotProtected;
  /// The offset of that data. It decides about a server that holds the very same view.
  uint64_t protected_after = kHasAllOfView;
  /// Not 0 while this process is a former primary that proxies with an older view may still use.
  uint32_t fence = 0;
  /// The unexpected_error_replies of this process that say nothing about its present data.
  uint64_t apply_errors = 0;
  /// True if the server has failed to apply a replicated command, or may lack what its primary
  /// wrote as a writable replica. It needs a full resync.
  bool has_diverged = false;
  /// True if the server keeps its data in files, so that a stopped process may come back with them.
  bool is_persistent = false;
  Checkpoint released{};        ///< set when this process may take writes again outside the shard
  std::string removed_shard{};  ///< the shard of a server that this shard only releases
  /// The operator's repl-diskless-load while a full resync needs another value; else empty.
  std::string own_diskless_load{};
  /// The view in which the server ceased to be the primary, awaited or in sync; 0 if unknown.
  uint32_t in_sync_until = 0;
  /// ServerState::rewrites before the server got a replication password. It is set until the server
  /// is in sync, because a later CONFIG REWRITE has saved that password.
  uint64_t rewrites = kNoPassword;

  bool operator==(const ManagedServer&) const = default;
};

/// A primary has begun again from a file, or empty. A server with later data may have the only copy
/// of some writes, at whatever address it appears.
struct Rollback {
  uint32_t from_view = 0;    ///< the shard's view before
  uint32_t to_view = 0;      ///< the view of the primary's data
  uint64_t keys = 0;         ///< of that data
  uint64_t sequence = 0;     ///< likewise; 0 if it has no sequence number
  bool is_from_log = false;  ///< the server has loaded an append-only file

  bool operator==(const Rollback&) const = default;
};

inline constexpr size_t kRollbacksKept = 8;

/// The end of a server's data in one replication stream.
struct StreamEnd {
  std::string replid{};  ///< empty if the stream is unknown
  uint64_t offset = 0;

  bool operator==(const StreamEnd&) const = default;
};

/// What a shard keeps of the last `member recover`. The lost members may have gone on with any
/// server, so data of an earlier generation is overwritten only if the chosen data contains it.
struct ForcedRecovery {
  uint32_t generation = 0;  ///< that the recovery has begun; 0 if there was none
  uint32_t known_view = 0;  ///< the last view that the recovered member knew
  uint32_t last_view = 0;   ///< the primary terms since the recovery have higher views
  /// The process whose data the shard goes on with. The fields below describe that data.
  ShardServer chosen{};
  DataMark mark{};
  uint64_t sequence = 0;
  StreamEnd stream{};
  StreamEnd former_stream{};
  bool is_complete = false;  ///< all servers have shown that the data lacks no write

  bool operator==(const ForcedRecovery&) const = default;
};

/// The most entries of Shard::managed: the servers of the shard, and as many that have left.
inline constexpr size_t kMaxManaged = 2 * kMaxShardServers;

struct Shard {
  std::string name;    ///< hashed by the ring; unique within the pool
  uint32_t index = 1;  ///< grows with each change of the shard
  /// Grows when the replicas that are waited for change, and when another process becomes the
  /// primary. 0 until the group's leader has opened the shard: it has seen the primary, and written
  /// the view there.
  uint32_t view = 0;
  uint32_t since = 0;  ///< the view in which the primary was promoted; names its primary term
  ShardServer primary;
  std::vector<ShardReplica> replicas;
  /// The replica that a switchover is about to promote, or 0. Workers hold commands meanwhile.
  BackendSerial failover_target{};
  /// Redis only: the primary's replication id when a replica last got in sync; before that, when
  /// the primary term began. Before cluster version 4 it is empty until then.
  std::string replid{};
  std::vector<ManagedServer> managed{};  ///< Redis only
  /// Redis only: the view of the last change that no proxy may miss, which is a new primary, a
  /// stronger consistency, or other owners of keys. The servers refuse proxies with an older view.
  uint32_t fence = 0;
  /// True until every proxy obeys the pool's consistency, prefix rules and ring, or is fenced at
  /// the primary, and the replicas have all that was written before.
  bool is_fencing = false;
  /// True if the shard has served no client yet. Its commands wait until it is open.
  bool is_new = false;
  /// True if a cut-off proxy may know the shard without replicas. Such a proxy accepts a server
  /// that has lost its mark, so each new primary term and each lost mark begin the fencing again.
  bool was_none = false;
  /// The servers whose keys may be newer than the primary's. Each joins only once it is seen empty.
  std::vector<BackendSerial> unverified{};
  /// True from a first start with an empty primary until that is seen with keys, or until all
  /// servers are verified. Meanwhile an unverified server with keys becomes the primary.
  bool is_provisional = false;
  std::vector<Rollback> rollbacks{};  ///< Redis only; the newest last
  Nonce mark_key{};                   ///< Redis only: the key of the MAC in the marks; secret
  /// The servers for which the search for a primary does not wait (`quorate pool recover`).
  std::vector<BackendSerial> given_up{};
  ForcedRecovery recovery{};  ///< Redis only
  /// From this view on, the sequence number counts each write of `all` (data_mark.h). 0 while the
  /// shard has no such number.
  uint32_t sequence_since = 0;
  /// From this view on, only members and the present sessions can have written. SetShard keeps it.
  uint32_t writers_known_since = 0;
  /// A write of `all` is acknowledged only while so many copies are in sync. apply() derives this
  /// from the pool and the shard's servers, whatever a SetShard says.
  uint32_t min_copies = 1;
  /// The replicas that were dropped when too few copies remained. No write was acknowledged since,
  /// so these processes have them all. apply() derives this list, too.
  std::vector<ShardServer> eligible{};

  bool is_open() const { return view != 0; }
  /// Returns true from a forced recovery until the next primary term. Commands wait meanwhile.
  bool is_recovering() const { return recovery.generation != 0 && since <= recovery.last_view; }
  /// Returns true if no primary term has begun since the last rollback.
  bool has_pending_rollback() const {
    return !rollbacks.empty() && rollbacks.back().from_view >= since;
  }
  /// Returns the number of replicas that are in sync, plus one for the primary.
  uint32_t copies_in_sync() const {
    return 1 + static_cast<uint32_t>(
                   std::ranges::count(replicas, ReplicaStage::kInSync, &ShardReplica::stage));
  }
  /// Returns true if the shard acknowledges no write of `all`.
  bool lacks_copies() const { return is_open() && copies_in_sync() < min_copies; }
  const ShardReplica* find_replica(BackendSerial backend) const {
    const auto found = std::ranges::find_if(
        replicas, [&](const ShardReplica& replica) { return replica.server.backend == backend; });
    return found == replicas.end() ? nullptr : &*found;
  }
  /// Returns true if the server is the primary, or a replica that is awaited or in sync.
  bool is_in_sync_set(BackendSerial backend) const {
    const ShardReplica* replica = find_replica(backend);
    return replica != nullptr ? replica->stage != ReplicaStage::kJoining
                              : backend == primary.backend;
  }
  const ManagedServer* find_managed(BackendSerial backend) const {
    const auto found = std::ranges::find_if(
        managed, [&](const ManagedServer& one) { return one.server.backend == backend; });
    return found == managed.end() ? nullptr : &*found;
  }
  ManagedServer* find_managed(BackendSerial backend) {
    return const_cast<ManagedServer*>(std::as_const(*this).find_managed(backend));
  }
  bool operator==(const Shard&) const = default;
};

}  // namespace quorate::cluster
