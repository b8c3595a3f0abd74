// Judges a call by a server's description of the command (command_reply.h), after the built-in
// table has refused the call. `listed` is always the table's verdict, from look_up_command().
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "backends/wire/redis_commands.h"

namespace quorate::wire {

/// Returns true if a server's description can overrule the table for a call of `count` words.
/// The table is final for the commands that the proxy executes itself, and for missing arguments
/// that the proxy would read. REQUIRES: listed.error is not kNone.
bool server_may_accept(const CommandLookup& listed, size_t count);

/// Returns the verdict of the server that gave `described` for the name args[0].
CommandLookup judge_call(const CommandSpec& described, const CommandLookup& listed,
                         std::span<const std::string_view> args);

/// Returns `accepted`, a result of judge_call(), with the table's name and number for that command
/// or for its container. So the command traits and the ACL rules still apply to the command.
CommandSpec with_listed_name(const CommandSpec& accepted, const CommandLookup& listed);

}  // namespace quorate::wire
