// A world of the near cache: two workers of one proxy, their clients, and two servers, of which one
// has the keys. The seed chooses the order of all sends, reads and executions, and the faults.
//
// Each reply to a read is checked against the history of its key:
// - It was the server's value at most near_cache_max_staleness before the read was sent, and had
//   not expired by then.
// - It is not older than a write that any client had seen acknowledged by then, nor than the
//   client's own earlier write or WATCH.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "tests/simulation/kit/seeds.h"

namespace quorate::near_cache_simulation {

inline constexpr auto kCountNames =
    std::to_array<std::string_view>({"hits", "misses", "invalidations", "unknown_writes", "waits"});

kit::Outcome run_world(uint64_t seed, bool verbose);

}  // namespace quorate::near_cache_simulation
