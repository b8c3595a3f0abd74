// The view key (cluster::kViewKey) lives among the clients' keys in database 0 of every shard.
// These functions keep clients from changing it and from seeing it, also in a pool that is "none"
// again.
//
// A command that names a key with the prefix "~q:" is refused. A command that would list, count or
// delete the key is sent as a script that leaves the key out. A script is atomic, fits into MULTI,
// and its reply streams like any other. The keys that a client's script makes up cannot be checked.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

inline constexpr std::string_view kOwnKeyPrefix = "~q:";

/// Returns true if one of the command's keys begins with `prefix`.
bool names_key_with(const Command& command, std::string_view prefix);

/// Returns the error, without its "-", if the command could break a shard.
std::optional<std::string_view> harm_to_shard(const Command& command);

/// Returns false if the command can be sent as it is. Otherwise appends the script that takes its
/// place. `arguments` may differ from those of `command`.
bool append_hiding_script(Core& relay, const Command& command, Arguments arguments,
                          std::string& out);

/// Returns false if the array `keys` of an invalidation names neither the view key nor a key of a
/// drill. Otherwise sets `rest` to the array of the other keys, or leaves it empty if there are
/// none.
bool remove_view_key(const PoolPlan& pool, std::string_view keys, std::string& rest);

/// Returns true if a message is a keyspace notification about the view key, or a key of a drill.
bool is_event_of_view_key(const PoolPlan& pool, std::string_view channel, std::string_view text);

/// Returns true if the words of a line of MONITOR are the proxies' own use of the view key.
bool is_about_view_key(std::string_view words);

}  // namespace quorate::redis
