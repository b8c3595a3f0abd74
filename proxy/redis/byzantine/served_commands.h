// The commands that a byzantine pool serves: those whose reply the proxy can compute from one
// string or from the keys' names, and those about the connection. Pure. ByzantineGate applies it.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proxy/redis/common/command.h"

namespace quorate::redis {

/// Returns the error for a command that the pool does not serve, without the leading '-'.
std::string byzantine_refusal(std::string_view command, std::string_view pool,
                              std::string_view code = "ERR");
/// Returns nothing if the pool serves this call, and its keys and its value are not too large.
std::optional<std::string> refusal_in_byzantine_pool(const Command& command, std::string_view pool);
/// Returns the error for a call that the built-in table refuses. No server is asked about it.
std::string refusal_of_unlisted(const wire::CommandLookup& lookup, Arguments arguments,
                                std::string_view pool);

/// Returns true for the forms of COMMAND that describe_served_commands() answers.
bool is_about_commands(const wire::CommandSpec& spec);
/// Returns the reply from the built-in table, because a server's reply cannot be checked. It has no
/// documentation, tips, key specifications or subcommands. REQUIRES: is_about_commands().
std::string describe_served_commands(const Command& command);

}  // namespace quorate::redis
