// Order: what the group's leader tells a Redis server of a shard.
//
// An order is sent only on the connection of the server's last look (sighting.h), whose WATCH it
// relies on. If that connection is gone, the order fails and is not sent. So an order reaches only
// the process that was seen, and a late order of a former leader does nothing once the view has
// changed. An order is one write:
//
//   CONFIG SET maxmemory 0                   if `max_memory` is not 0: a full server queues nothing
//   CONFIG SET min-replicas-to-write 0       if `min_replicas` is not 0
//   MULTI · the commands of the deed · EXEC
//   CONFIG SET maxmemory …, CONFIG SET min-replicas-to-write …      the same values again
//
// HOST and PORT of a backend are its `replicate_from`, or else its address. "Announce" stands for
// CONFIG SET replica-announce-ip HOST · CONFIG SET replica-announce-port PORT with the receiver's
// own values, by which FAILOVER TO finds the receiver later; it is left out if there is no port.
#pragma once

#include <cstdint>
#include <variant>
#include <vector>

#include "consensus/cluster/shard.h"

namespace quorate::failover {

/// SET ~q:view MARK
struct WriteView {
  cluster::DataMark mark;
};

/// CONFIG SET for each field. This deed is sent without MULTI and without the lines around
/// it, because the settings may be what makes the server refuse MULTI.
struct SetLimits {
  cluster::ServerLimits limits;
};

/// ACL SETUSER quorate-follower reset on >PASSWORD +psync +sync +replconf +ping
struct Invite {
  cluster::Nonce password;  ///< sent as 32 hexadecimal digits
};

/// Announce · CONFIG SET masteruser quorate-follower · CONFIG SET masterauth PASSWORD ·
/// CLIENT KILL TYPE master · REPLICAOF HOST PORT
struct Follow {
  cluster::BackendSerial primary{};
  cluster::Nonce password;
};

/// CONFIG SET masteruser quorate-follower · CONFIG SET masterauth forgotten
struct Lock {};

/// REPLICAOF NO ONE
struct Detach {};

/// Announce · CONFIG SET masteruser quorate-follower · CONFIG SET masterauth PASSWORD ·
/// FAILOVER TO HOST PORT TIMEOUT TIMEOUT_MS
struct HandOver {
  cluster::BackendSerial heir{};
  cluster::Nonce password;
  uint32_t timeout_ms = 0;
};

/// FAILOVER ABORT
struct AbortHandOver {};

/// REPLICAOF NO ONE · CONFIG SET masteruser "" · CONFIG SET masterauth "" ·
/// CONFIG SET replica-announce-ip "" · CONFIG SET replica-announce-port 0
struct Release {};

/// CLIENT KILL ID for each connection. It needs no condition, and is sent like SetLimits.
struct KillClients {
  std::vector<uint64_t> ids;
};

using Deed = std::variant<WriteView, SetLimits, Invite, Follow, Lock, Detach, HandOver,
                          AbortHandOver, Release, KillClients>;

/// Returns true if the deed needs the WATCH of a look.
inline bool is_conditional(const Deed& deed) {
  return !std::holds_alternative<SetLimits>(deed) && !std::holds_alternative<KillClients>(deed);
}

struct Order {
  Deed deed;
  uint64_t max_memory = 0;
  uint32_t min_replicas = 0;
};

enum class OrderEnd : uint8_t {
  kDone,
  kOvertaken,  ///< nothing was done: EXEC answered nil, or the look's connection was gone
  kRefused,    ///< a command of the deed was answered with an error
  kUnknown,    ///< the order was sent, and no answer came
};

}  // namespace quorate::failover
