// The checks that compare the Redis servers of one shard. They predict
// the refusals of the cluster, which polls each server again before it makes it a replica.
#pragma once

#include <span>

#include "proxy/control/inspection/io/inspect_backend.h"

namespace quorate::control {

/// Sets the problem of each server that could not be a replica. `servers` are the inspections
/// of one shard, in the order of the file. A server that already has a problem keeps it.
/// Without `known_primary`, the servers' data tell which one is the primary, and each server must
/// also be able to replicate the others. With it, a larger server may replace a smaller one.
void compare_servers_of_shard(std::span<Inspection* const> servers,
                              Inspection* known_primary = nullptr);

}  // namespace quorate::control
