// ServerCommand: what the group's leader tells a Redis server of a shard.
//
// A command is sent only on the connection of the server's last poll (server_state.h), whose WATCH
// it relies on. If that connection is gone, the command fails and is not sent. So a command reaches
// only the process that was seen, and a late command of a former leader does nothing once the view
// has changed. A ServerCommand is sent in one write:
//
//   CONFIG SET maxmemory 0                   if `max_memory` is not 0: a full server queues nothing
//   CONFIG SET min-replicas-to-write 0       if `min_replicas` is not 0
//   MULTI · the commands of the action · CONFIG SET of the `claim`, if it is set · EXEC
//   CONFIG SET maxmemory …, CONFIG SET min-replicas-to-write …      the same values again
//
// The WATCH does not guard the lines around MULTI, and settings change without a new view. So each
// new connection takes a name with the leader's term. Before its first poll, it kills those of
// earlier leaders, and those that this leader has given up. What they still carry is never run.
//
// HOST and PORT of a backend are its `replicate_from`, or else its address. "Announce" stands for
// CONFIG SET replica-announce-ip HOST · CONFIG SET replica-announce-port PORT with the receiver's
// own values, by which FAILOVER TO finds the receiver later; it is left out if there is no port.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "consensus/cluster/shard.h"

namespace quorate::failover {

/// SET ~q:view MARK, or DEL ~q:view for a mark without an origin
struct WriteView {
  enum class Sequence : uint8_t {
    kKeep,
    kBegin,   ///< also SET ~q:seq to cluster::kFirstSequence
    kDelete,  ///< also DEL ~q:seq
  };
  cluster::DataMark mark;
  Sequence sequence = Sequence::kKeep;
};

/// CONFIG SET for each field.
struct SetLimits {
  cluster::ServerLimits limits;
  /// False for a server that shows no mark: its settings may be what makes it refuse MULTI.
  bool is_conditional = false;
};

/// ACL SETUSER quorate-replica reset on >PASSWORD +psync +sync +replconf +ping
struct SetReplicaPassword {
  cluster::Nonce password;  ///< sent as 32 hexadecimal digits
};

/// Announce · CONFIG SET masteruser quorate-replica · CONFIG SET masterauth PASSWORD ·
/// ACL SETUSER quorate-replica off · CLIENT KILL TYPE master · CLIENT KILL TYPE pubsub ·
/// REPLICAOF HOST PORT
struct ReplicaOf {
  cluster::BackendSerial primary{};
  cluster::Nonce password;
};

/// CONFIG SET masteruser quorate-replica · CONFIG SET masterauth forgotten
struct ForgetPassword {};

/// REPLICAOF NO ONE
struct Detach {};

/// Announce · CONFIG SET masteruser quorate-replica · CONFIG SET masterauth PASSWORD ·
/// PUBLISH ~q:e:events MARKER · FAILOVER TO HOST PORT TIMEOUT TIMEOUT_MS
struct FailoverTo {
  cluster::BackendSerial failover_target{};
  cluster::Nonce password;
  uint32_t timeout_ms = 0;
  bool publishes = true;
};

/// FAILOVER ABORT
struct FailoverAbort {};

/// REPLICAOF NO ONE · CONFIG SET masteruser "" · CONFIG SET masterauth "" ·
/// CONFIG SET replica-announce-ip "" · CONFIG SET replica-announce-port 0
struct Release {};

/// CONFIG SET repl-diskless-load VALUE
struct SetDisklessLoad {
  std::string value;
};

/// CLIENT KILL ID for each connection. Without ids, CLIENT KILL TYPE normal.
struct KillClients {
  std::vector<uint64_t> ids;
};

/// CONFIG REWRITE.
struct RewriteConfig {};

using ServerAction =
    std::variant<WriteView, SetLimits, SetReplicaPassword, ReplicaOf, ForgetPassword, Detach,
                 FailoverTo, FailoverAbort, Release, KillClients, SetDisklessLoad, RewriteConfig>;

/// Returns true if the action needs the WATCH of a poll. Any other action is sent without MULTI
/// and without the lines around it.
inline bool is_conditional(const ServerAction& action) {
  if (const auto* set = std::get_if<SetLimits>(&action)) return set->is_conditional;
  // The file must not get the settings of the lines around MULTI.
  return !std::holds_alternative<KillClients>(action) &&
         !std::holds_alternative<RewriteConfig>(action);
}

struct ServerCommand {
  ServerAction action;
  uint64_t max_memory = 0;
  uint32_t min_replicas = 0;
  std::optional<cluster::Claim> claim{};
  bool kills_clients = false;  ///< CLIENT KILL TYPE normal precedes the action, inside its MULTI
};

enum class CommandEnd : uint8_t {
  kDone,
  kOvertaken,  ///< nothing was done: EXEC answered nil, or the poll's connection was gone
  kRefused,    ///< a command of the action was answered with an error
  kUnknown,    ///< the command was sent, and no answer came
};

}  // namespace quorate::failover
