// The timeouts of blocking Redis commands, and their replies when they end without data.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "backends/wire/redis_commands.h"

namespace quorate::redis {

using Milliseconds = std::chrono::milliseconds;

/// The margin for a server's late timeout. By default a server checks timeouts ten times a second.
inline constexpr Milliseconds kServerLateness{1000};

/// Returns true for WAIT and WAITAOF. WAITAOF is newer than the table, so it has no RedisCommand.
bool waits_for_writes(const wire::CommandSpec& spec, std::span<const std::string_view> arguments);
/// Returns true for a call of WAITAOF.
bool is_waitaof(std::span<const std::string_view> arguments);

/// Returns the command's timeout: zero for no limit, or nothing if a server would refuse it.
std::optional<std::chrono::milliseconds> timeout_of(wire::RedisCommand command,
                                                    std::span<const std::string_view> arguments);
/// Returns a server's error for a timeout that timeout_of() rejects, without the leading "-".
std::string_view timeout_error(wire::RedisCommand command,
                               std::span<const std::string_view> arguments);

/// Returns the command with the timeout `left`. A command without a limit stays as it is.
std::string with_timeout(wire::RedisCommand command, std::span<const std::string_view> arguments,
                         Milliseconds left);

/// Returns the reply of a blocking command that has timed out.
std::string_view nothing_of(wire::RedisCommand command, bool resp3);
/// Returns true if a pop has got no element.
inline bool is_nothing(std::string_view reply) {
  return reply == "*-1\r\n" || reply == "_\r\n" || reply == "$-1\r\n";
}

inline constexpr std::string_view kUnblocked = "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n";

}  // namespace quorate::redis
