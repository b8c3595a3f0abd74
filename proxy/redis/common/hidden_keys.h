// These functions keep the reserved keys (relay/shared/reserved_keys.h) out of what a Redis client
// sees. The row of the table decides the method:
//
//   one key    A command that would list, count or draw the key is replaced by a script that leaves
//              the key out. A script is atomic, fits into MULTI, and its reply streams.
//   a prefix   The proxy removes the keys from lists. A count or a random key needs the server, so
//              a script follows the client's command. That command is sent too, because a server
//              may forbid scripts. The script visits every key, so it skips a large database.
//
// During a migration, lists also leave out the keys that their server does not own.
//
// ReservedKeyFilter, Scans, Broadcasts, InfoCommand and the classes of pushes/ call them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "backends/redis/events/keyspace_event.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

// --- single keys ---

/// Returns false if the command can be sent as it is. Otherwise appends the script that takes its
/// place. `arguments` may differ from those of `command`. The script of a flush keeps the single
/// keys.
bool append_hiding_script(Core& relay, const Command& command, Arguments arguments,
                          std::string& out);
bool is_hiding_script(std::string_view script);
/// Returns true for an EVAL as script_to_hide_prefixes() writes it.
bool is_call_to_hide_prefixes(Arguments arguments);

// --- prefixes ---

/// Returns true if the pool's servers may have keys with a hidden prefix.
bool hides_prefixes(const Core& relay, const PoolPlan& pool);
/// Returns true if DBSIZE and INFO must leave out the keys of such a prefix.
bool subtracts_prefixes(const Core& relay, const PoolPlan& pool);

/// Returns the number of requests that each backend gets for a broadcast whose reply must be
/// corrected, or 0 if the reply needs no correction.
uint32_t requests_to_hide_keys(const Core& relay, const PoolPlan& pool, wire::RedisCommand id);

/// Returns the script that follows DBSIZE, RANDOMKEY or INFO on a connection to `backend`.
std::string script_to_hide_prefixes(const Core& relay, const link::Backend& backend,
                                    wire::RedisCommand id);

/// Returns the number in the reply to DBSIZE or to the script; 0 for an error.
uint64_t count_in_reply(std::string_view reply);

/// Returns false if `reply` is no array of keys. Otherwise appends it without the hidden prefixes,
/// and without the copies that `node` has.
bool append_visible_keys(const PoolPlan& pool, cluster::BackendId node, std::string_view reply,
                         std::string& out);

/// Appends the reply for a join of kind kVisibleKeys, whose fragments have all been answered.
void render_visible_keys(const Core& relay, const Session& session, const Join& join,
                         std::string& out);

// --- pushes ---

/// Returns false if the array `keys` of an invalidation needs no change. Otherwise sets `rest` to
/// the array of the visible keys, or leaves it empty if there are none.
bool remove_hidden_keys(const PoolPlan& pool, std::string_view keys, std::string& rest);

bool is_event_of_hidden_key(const PoolPlan& pool, const KeyspaceEvent& event);
/// Returns true if the words of a line of MONITOR are the proxies' own use of a single key.
bool is_about_hidden_key(std::string_view words);

}  // namespace quorate::redis
