// The errors of Redis 7.0 for an unknown command or a wrong number of arguments. They match the
// server's errors byte for byte.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "backends/wire/redis_commands.h"

namespace quorate::wire {

/// Appends the whole RESP error for `lookup.error`. REQUIRES: lookup.error is not kNone.
void append_command_error(std::string& out, const CommandLookup& lookup,
                          std::span<const std::string_view> args);

}  // namespace quorate::wire
