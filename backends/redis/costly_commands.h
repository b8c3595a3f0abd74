// The commands that can keep a server busy for far longer than the sizes of their request and their
// reply suggest, or crash it. The proxy does not repeat them after a failure of their server, and a
// quorum pool bounds them. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "backends/wire/redis_commands.h"

namespace quorate::redis {

/// Returns true for a costly call. `args` include the name; their number may be wrong.
bool is_costly(wire::RedisCommand command, std::span<const std::string_view> args);

/// The bound of glob_factor() for a pattern that several copies match at once.
inline constexpr size_t kMaxGlobFactor = 64;
/// Each copy matches the channel of a PUBLISH with all patterns. So these two bound that work: the
/// sum of glob_factor() over one worker's patterns in a pool, and the size of the channel.
inline constexpr size_t kMaxGlobFactorSum = 16'384;
inline constexpr size_t kMaxPublishedChannelBytes = 1024;
/// Without its "-". scripts/run.lua has the same rule.
inline constexpr std::string_view kChannelTooLong =
    "ERR in a pool with copies, the channel of PUBLISH may have 1024 bytes";

inline bool has_long_channel(wire::RedisCommand command, std::span<const std::string_view> args) {
  return command == wire::RedisCommand::kPublish && args[1].size() > kMaxPublishedChannelBytes;
}

/// Returns how many bytes of the pattern a server may compare with each byte of a name: those from
/// the first `*` or `[` on, without a last `*`.
size_t glob_factor(std::string_view pattern);
/// Returns the largest glob_factor() of the call's options, or 0.
size_t glob_factor(wire::RedisCommand command, std::span<const std::string_view> args);

/// Returns the number of elements that SRANDMEMBER, HRANDFIELD or ZRANDMEMBER draws with a negative
/// count, whatever the size of the key. Returns 0 for any other call.
uint64_t repeated_draws(wire::RedisCommand command, std::span<const std::string_view> args);

}  // namespace quorate::redis
