// The names by which workers tell a server which view they know, and the leader's reading of them.
// consensus/failover/fencing.h has the protocol. The code does no I/O.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::redis {

/// Returns the name of a worker's connection: "q:proxy:WORKER:VIEW". `worker` must be random.
std::string connection_name(uint64_t worker, uint32_t view);

/// Returns the ids of the connections of each worker that has no connection with a view from
/// `fence` on. `clients` is the text of CLIENT LIST, and may be hostile.
std::vector<uint64_t> outdated_connections(std::string_view clients, uint32_t fence);

}  // namespace quorate::redis
