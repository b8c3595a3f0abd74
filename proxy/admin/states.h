// The states that the replies of the admin port name. A reply holds a state as common::OpenEnum,
// because a newer release may send a state that this one does not know.
#pragma once

#include <cstdint>

#include "consensus/cluster/cluster_map.h"
#include "proxy/common/json_fields.h"
#include "proxy/member/role.h"

namespace quorate::cluster {

JSON_NAMES(Protocol, "redis", "memcached")
JSON_NAMES(RolloutState, "adopting", "fencing", "complete", "rewritten")
JSON_NAMES(LossStage, "new", "unread", "estimated", "counted", "harmless")

}  // namespace quorate::cluster

namespace quorate::admin {

/// A cluster::BackendState. A backend that is up in the map may be failing for this proxy, or
/// unknown before its first health check.
enum class BackendStatus : uint8_t {
  kUp,
  kEjected,
  kJoining,
  kDraining,
  kRemoved,
  kFailing,
  kUnknown,
};
JSON_NAMES(BackendStatus, "up", "ejected", "joining", "draining", "removed", "failing", "unknown")

/// What a server is in its shard. A replica has its cluster::ReplicaStage.
enum class ShardRole : uint8_t { kPrimary, kJoining, kAwaited, kInSync, kIdle };
JSON_NAMES(ShardRole, "primary", "joining", "awaited", "in-sync", "idle")

/// A cluster::MigrationState, or how a migration has ended.
enum class MigrationStatus : uint8_t {
  kCopying,
  kPaused,
  kCleaning,
  kCancelling,
  kDone,
  kCancelled,
  kNone,
};
JSON_NAMES(MigrationStatus, "copying", "paused", "cleaning", "cancelling", "done", "cancelled",
           "none")

/// The severity of one incident, or of the worst one.
enum class ServiceState : uint8_t { kWell, kDegraded, kDown };
JSON_NAMES(ServiceState, "well", "degraded", "down")

}  // namespace quorate::admin
