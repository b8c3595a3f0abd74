// What leases do with each Redis command. A command on a key with leases is refused, unless it is
// known to keep the count of misses right. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "proxy/redis/common/command.h"

namespace quorate::redis {

enum class LeaseClass : uint8_t {
  kRefused,
  kUnchanged,  ///< the command returns no value, and changes nothing
  kGet,        ///< sent unchanged; the script follows a nil (lease_waits.h)
  kScript,     ///< the script takes the command's place, and gives the command's reply
  kFill,       ///< like kScript, but the script replies with the outcomes (fill_counter.h)
  kLock,       ///< QUORATE PREPARE or RELEASE
};

/// Returns the class of a command that names a key with leases. Allocates nothing.
/// REQUIRES: `spec` accepts the number of arguments.
LeaseClass lease_class_of(const wire::CommandSpec& spec, Arguments arguments);
/// The same with the state of the client. That state refuses no further command.
LeaseClass lease_class_of(const Command& command);

/// Returns true if the script must take the place of one part of a split command.
/// `words` are the part's keys, each with its value for MSET.
bool needs_lease_call(const PoolPlan& pool, wire::RedisCommand id,
                      std::span<const std::string_view> words);

/// See backends/redis/lease_script.h.
void append_lease_call(std::string& out, const Core& relay, const PoolPlan& pool,
                       std::span<const std::string_view> command);

/// Returns the client's error if a script with so many words behind the command's name would stop
/// its server for too long.
std::optional<std::string_view> refusal_of_size(wire::RedisCommand id, size_t words);

/// Returns true if the reply says that the proxy's user may not run the script, or one of its
/// commands.
bool refuses_lease_call(std::string_view reply);

}  // namespace quorate::redis
