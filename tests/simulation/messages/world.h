// A world of subscribers: one worker, its clients, and a shard with consistency "all". The seed
// chooses the order of all reads, executions and plans, and the faults.
//
// - A subscriber gets no message twice, and none out of order.
// - Unless it is closed, it gets each message that was published after the reply to its SUBSCRIBE.
// - In half of the worlds, the shard recovers between two faults. No subscriber is closed there,
//   and UNSUBSCRIBE is answered behind all messages that were acknowledged before it.
// - After the faults, each command has its reply.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "tests/simulation/kit/seeds.h"

namespace quorate::messages_simulation {

inline constexpr auto kCountNames =
    std::to_array<std::string_view>({"delivered", "failovers", "resent", "closed"});

kit::Outcome run_world(uint64_t seed, bool verbose);

}  // namespace quorate::messages_simulation
