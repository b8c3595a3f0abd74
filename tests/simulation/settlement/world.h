// A world of the settlement simulation: two workers of one proxy, their clients, and one shard of
// an "all" pool that fails over several times. The seed chooses the order of all sends, reads and
// executions. The simulation of shards has the real failover around a model of the relay; this one
// is the reverse. history.h has the checks.
//
// In a *clean* world, the replication stream never ends within a round, and no reply is lost.
// There, no command may fail.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "tests/simulation/kit/seeds.h"

namespace quorate::settlement_simulation {

inline constexpr auto kCountNames =
    std::to_array<std::string_view>({"commands", "settled", "unknown"});

kit::Outcome run_world(uint64_t seed, bool verbose);

}  // namespace quorate::settlement_simulation
