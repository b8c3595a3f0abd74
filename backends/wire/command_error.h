// The errors of Redis 7.0 for an unknown command or a wrong number of arguments. They match the
// server's errors byte for byte. Each function appends one whole RESP error line.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "backends/wire/redis_commands.h"

namespace quorate::wire {

/// -ERR unknown command 'foo', with args beginning with: 'a' 'b' \r\n
/// The name and each argument are cut at a zero byte. The name is limited to 128 bytes, and all
/// arguments together to about 128 bytes. Line ends become spaces. REQUIRES: args is not empty.
void append_unknown_command(std::string& out, std::span<const std::string_view> args);

/// -ERR unknown subcommand 'foo'. Try CLIENT HELP.\r\n
/// REQUIRES: at least two args.
void append_unknown_subcommand(std::string& out, std::span<const std::string_view> args);

/// -ERR wrong number of arguments for 'config|get' command\r\n
void append_wrong_arity(std::string& out, const CommandSpec& spec);

/// Appends the error for `lookup.error`. REQUIRES: lookup.error is not kNone.
void append_command_error(std::string& out, const CommandLookup& lookup,
                          std::span<const std::string_view> args);

}  // namespace quorate::wire
