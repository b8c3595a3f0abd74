// Finds the route of a Redis command: from command_traits.inc for a built-in command, and from the
// server's flags for a learnt command. The caller maps keys to backends.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "backends/wire/command_traits.h"

namespace quorate::wire {

/// Returns the route of a built-in command. REQUIRES: `command` is not kUnknown.
Route route_of(RedisCommand command);

/// Returns the position of the command's only key if that key alone decides the backend, else 0.
uint8_t lone_key_of(RedisCommand command);

/// Returns the route of a built-in or learnt command. A learnt command goes by its keys, unless it
/// blocks, subscribes, administers or concerns the connection. Without keys it goes to any backend,
/// or to all backends if the server's tips say so.
Route route_of(const CommandSpec& spec);

/// Returns true for a command of an operator, also if it has keys, as MIGRATE and PFDEBUG do.
bool administers(const CommandSpec& spec);

/// Returns true if no user may run this command. REQUIRES: its route is kAdminDenied.
bool is_denied_to_all(const CommandSpec& spec);

/// Returns the route of one call. XREAD and XREADGROUP are connection-bound only with BLOCK.
Route route_of(const CommandSpec& spec, std::span<const std::string_view> args);

}  // namespace quorate::wire
