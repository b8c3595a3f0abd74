// Leaves the keys of a drill out of SCAN, KEYS, DBSIZE, RANDOMKEY and `INFO keyspace`, while they
// may exist.
//
// The proxy filters lists of keys itself. A count or a random key needs the server's help, so a
// script follows the client's command. The client's command is sent too, because a server may
// forbid scripts. The script cannot count without visiting every key, so it leaves a large database
// alone.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "proxy/redis/common/command.h"

namespace quorate::redis {

/// Returns true if keys of a drill may exist.
bool hides_canaries(const Core& relay);

/// Returns the number of requests that each backend gets for a broadcast whose reply must be
/// corrected, or 0 if the reply needs no correction.
uint32_t requests_to_hide_canaries(const Core& relay, wire::RedisCommand id);

/// Returns the script that follows DBSIZE, RANDOMKEY or INFO on a connection to `backend`.
std::string script_to_hide_canaries(const Core& relay, const link::Backend& backend,
                                    wire::RedisCommand id);

/// Returns the number in the reply to DBSIZE or to the script; 0 for an error.
uint64_t count_in_reply(std::string_view reply);

/// Appends an array of keys without the canaries' keys. Returns false if `reply` is no such array.
bool append_without_canaries(std::string_view reply, std::string& out);

/// Appends the reply for a join of kind kWithoutCanaries, whose fragments have all been answered.
void render_without_canaries(const Session& session, const Join& join, std::string& out);

}  // namespace quorate::redis
