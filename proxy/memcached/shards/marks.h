// Marks: the small items through which the group's leader and the proxies talk at the servers of a
// memcached shard or migration. They reach a proxy that has no leader, too. A mark may vanish at
// any time, as every item may; a missing mark never permits anything. No client may name a key that
// begins with "~q:" (relay::Backends::for_client_key).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "consensus/cluster/topology.h"

namespace quorate::memcached {

/// The term mark, at a replica that is in sync: Shard::since of the primary from which proxies may
/// copy. The leader deletes it before another server is promoted.
inline constexpr std::string_view kTermMark = "~q:follows";

/// At the primary: a view that every proxy should know. A proxy with an older view may not know all
/// replicas.
inline constexpr std::string_view kViewMark = "~q:view";

/// A report, at the primary: this replica has missed a write. Serial 0 stands for all replicas.
/// Each report has a new value, and makes the leader flush the replica.
inline std::string report_mark(cluster::BackendSerial replica) {
  return "~q:untold:" + std::to_string(cluster::number(replica));
}

/// The lifetime of a view mark and of a report.
inline constexpr uint32_t kMarkSeconds = 10;

/// The copy mark, at a target of a migration: the attempt in which items may be copied there. The
/// runner deletes it before the cutover.
inline constexpr std::string_view kCopyMark = "~q:copies";

/// A report, at a source of a migration: a target may have missed a write. Each report has a new
/// value. It lasts until the runner has listed the keys of a large server.
inline constexpr std::string_view kMigrationReport = "~q:untold:targets";
inline constexpr uint32_t kMigrationReportSeconds = 24 * 3600;

}  // namespace quorate::memcached
