// Poll and ServerState: what the group's leader asks a Redis server of a shard, and what it learns.
//
// The leader keeps one connection to each server, in database 0. A poll is one pipeline:
//
//   UNWATCH · WATCH ~q:view · GETRANGE ~q:view 0 511 · PTTL ~q:view · GETRANGE ~q:seq 0 20
//   PUBLISH ~q:e:leader 0            only if `publishes`
//   REPLCONF GETACK *                only if `prompts`; this command has no reply
//   INFO · PUBSUB NUMSUB __sentinel__:hello · CONFIG GET (each setting of ServerConfig)
//   CLIENT LIST                      only with a `fence`
//
// The WATCH stays, and guards the ServerCommand that may follow (server_command.h). An error reply
// to a command other than INFO is part of the ServerState, and does not end the poll.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/shard.h"

namespace quorate::failover {

/// The channel of a poll's PUBLISH. Nobody listens: the message only moves the primary's offset.
inline constexpr std::string_view kLeaderChannel = "~q:e:leader";
/// The Redis user as which a replica connects to its primary.
inline constexpr std::string_view kReplicaUser = "quorate-replica";
/// A password that kReplicaUser never has. An empty one would connect as the default user.
inline constexpr std::string_view kNoPassword = "forgotten";

struct Poll {
  bool publishes = false;
  bool prompts = false;  ///< makes a replica tell its primary its offset now, not within a second
  bool counts_writes = false;  ///< asks for ServerState::writes and rewrites
  uint32_t fence = 0;          ///< if not 0, asks for ServerState::outdated
  bool is_former_primary =
      false;  ///< with `fence`: every connection with an older view is outdated

  bool operator==(const Poll&) const = default;
};

/// A value of repl-diskless-load with which a replica keeps its keys until a snapshot has arrived.
inline constexpr std::string_view kSafeDisklessLoad = "on-empty-db";

/// The answers to CONFIG GET.
struct ServerConfig {
  cluster::ServerLimits limits;
  uint64_t max_memory = 0;  ///< maxmemory
  std::string policy{};     ///< maxmemory-policy
  bool is_ours = false;     ///< masteruser is kReplicaUser
  bool is_locked = false;   ///< is_ours, and masterauth is kNoPassword
  uint32_t priority = 100;  ///< replica-priority: the lowest is promoted first, and 0 never
  uint32_t databases = 16;
  bool saves = false;            ///< `save` is not empty
  std::string announced_host{};  ///< replica-announce-ip
  std::string diskless_load{};   ///< repl-diskless-load
  cluster::Claim claim{};

  bool operator==(const ServerConfig&) const = default;
};

/// What decides whether one server can apply the commands that another one sends.
struct Software {
  bool is_valkey = false;
  uint32_t release = 700;                    ///< 704 for 7.4.7; patches add no commands
  std::map<std::string, int64_t> modules{};  ///< the version of each module, by name

  bool operator==(const Software&) const = default;
};

/// What a server has answered when its commands were tried (backends/redis/requirements.h).
struct Capabilities {
  std::string refusal{};  ///< why the server can be no copy; the words continue its name
  std::string warning{};  ///< what else will fail; likewise
  /// The write commands that the server does not know, in ascending order; nullopt if it is
  /// unknown.
  std::optional<std::vector<std::string>> unknown_writes{};
  bool denies_promotion = false;    ///< `refusal` tells of a command that a promotion needs
  bool denies_client_list = false;  ///< `warning` tells of that

  bool operator==(const Capabilities&) const = default;
};

struct ServerState {
  std::string run_id;
  bool is_cluster = false;  ///< cluster_enabled:1
  bool is_loading = false;  ///< loading:1 or async_loading:1
  bool appends = false;     ///< aof_enabled:1
  uint64_t keys = 0;        ///< in all databases, without the cluster's own
  /// The process has begun to rewrite its append-only file, so it may have started from a snapshot.
  bool has_new_log = false;

  cluster::DataMark mark{};  ///< without an origin if kViewKey is missing, or holds no mark
  bool does_mark_expire = false;
  /// The sequence number beside the mark, or 0 if the data has none that can be trusted. Of two
  /// copies with the same view, the one with the higher number has more acknowledged writes.
  uint64_t sequence = 0;
  /// The same number if it may have missed writes. A higher one is still later within a view.
  uint64_t partial_sequence = 0;
  bool has_sequence_key = false;  ///< with any value; `keys` does not count it
  /// judge_mark() sets these four. `view` is that of the mark, or 0 unless that is the shard's.
  uint32_t view = 0;
  bool is_foreign = false;
  bool has_known_data = false;  ///< the data is the shard's, whatever the mark says
  bool is_forged = false;       ///< no leader has written this mark, so it counts as missing
  /// True if GETRANGE was refused (-LOADING, -MASTERDOWN, -NOPERM), but not for -WRONGTYPE.
  bool hides_view = false;

  bool is_replica = false;         ///< role:slave
  std::string source{};            ///< master_host:master_port of a replica, in its own spelling
  bool is_linked = false;          ///< master_link_status:up
  bool is_syncing = false;         ///< master_sync_in_progress:1
  bool is_switching_over = false;  ///< master_failover_state is not no-failover
  std::vector<uint64_t> acks{};    ///< the offset that each connected replica has acked
  std::string replid{};            ///< master_replid
  std::string former_replid{};     ///< master_replid2; empty if it is all zeros
  uint64_t offset = 0;             ///< slave_repl_offset of a replica, else master_repl_offset
  uint64_t former_end = 0;         ///< the last offset of `former_replid`: second_repl_offset - 1
  uint64_t apply_errors = 0;  ///< unexpected_error_replies: commands that a replica has skipped
  std::optional<uint64_t> writes{};    ///< the calls of write commands since the start
  std::optional<uint64_t> rewrites{};  ///< those of CONFIG REWRITE; Redis 6.2 shows none
  /// The connections of the workers that know no view from Poll::fence on. The mark was read first.
  std::optional<std::vector<uint64_t>> outdated{};

  Software software{};
  Capabilities capabilities{};

  bool has_sentinel = false;  ///< NUMSUB is not 0
  ServerConfig settings{};
  /// The first error reply to WATCH, PUBLISH or CONFIG GET, as "CONFIG: ERR unknown command", but
  /// not -LOADING or -MASTERDOWN. `settings` means nothing unless this is empty.
  std::string first_error{};

  bool is_persistent() const { return appends || settings.saves; }
  bool has_data() const { return keys != 0 || view != 0; }
  bool operator==(const ServerState&) const = default;
};

/// The reason why a poll has failed.
enum class Miss : uint8_t {
  kRefused,  ///< the host has refused the connection, so the process is gone
  kSilent,   ///< anything else: a timeout, a lost connection, an error to the greeting or to INFO
};

}  // namespace quorate::failover
