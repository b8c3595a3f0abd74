// Blocking commands in a quorum pool: BLPOP and its relatives, and XREAD and XREADGROUP with
// BLOCK. Such a pool never blocks on a server. These functions check the arguments as a server
// would, and build the non-blocking form of a command.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/redis_commands.h"

namespace quorate::redis {

bool is_waiting_pop(wire::RedisCommand command);
/// Returns true for a blocking pop, and for a stream read with BLOCK.
bool waits(wire::RedisCommand command, std::span<const std::string_view> args);
/// Returns true if the reply begins with the key, unlike the reply of the non-blocking pop.
bool names_its_key(wire::RedisCommand command);

/// Returns the error in the options of a blocking pop, which a server reports even if there is
/// nothing to pop. REQUIRES: the keys are valid.
std::optional<std::string> error_of_pop(wire::RedisCommand command,
                                        std::span<const std::string_view> args);

/// Returns a server's error for an XREAD or XREADGROUP without streams, or without exactly one ID
/// per stream. Returns nullopt in all other cases.
std::optional<std::string> error_of_streams(wire::RedisCommand command,
                                            std::span<const std::string_view> args);

/// Returns the non-blocking form. REQUIRES: waits(); error_of_pop() found no error; a pop names one
/// key (BLMOVE two).
std::vector<std::string_view> without_waiting(wire::RedisCommand command,
                                              std::span<const std::string_view> args);
/// Returns the command with `key` as its only key. A stream read also loses its BLOCK.
/// REQUIRES: waits(); `key` is one of the command's keys.
std::vector<std::string_view> for_key(wire::RedisCommand command,
                                      std::span<const std::string_view> args, std::string_view key);

/// Returns true if this XREAD of one stream has the ID "$", which asks only for future entries.
bool reads_from_now(std::span<const std::string_view> args);
/// Returns the last ID in a reply of XINFO STREAM (RESP2 or RESP3), "0-0" if the stream does not
/// exist, or nullopt for any other error.
std::optional<std::string_view> last_id_in(std::string_view reply);
/// Returns the consumer group of a valid XREADGROUP.
std::string_view group_of(std::span<const std::string> args);
/// Returns true if a reply of XINFO STREAM FULL shows that `group` has got the last entry.
bool has_delivered_all(std::string_view reply, std::string_view group);
/// Appends the reply of a non-blocking pop in the form of the blocking pop, in RESP3.
void append_with_key(std::string_view key, std::string_view reply, std::string& out);

}  // namespace quorate::redis
