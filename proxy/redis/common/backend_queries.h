// Facts about the backends of a pool that several command families need.
#pragma once

#include <optional>
#include <string>

#include "backends/redis/redirection.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

/// Returns true if the pool has a default shard, and the command must run there although it shows
/// no key of it: a script without keys, or a search of a module.
bool needs_default_shard(const PoolPlan& pool, const Command& command);

/// Returns the backend of the command's first key, or nullptr if the command has no key. Sets
/// `crosses` if the keys belong to several backends, or to several slots of a Redis Cluster.
/// Returns the default shard if needs_default_shard().
link::Backend* backend_of_keys(Core& relay, const Command& command, bool& crosses);

/// Returns the error for a SORT whose BY or GET pattern may form keys of another backend.
std::optional<std::string> sort_pattern_error(const PoolPlan& pool, const Command& command);

/// Returns the pool's default shard. Without one, returns its first available backend, or its first
/// backend if none is available.
link::Backend& first_backend(Core& relay, PoolRuntime& pool);

/// Returns true if requests have waited for the backend for a while, perhaps behind a script.
bool seems_busy(Core& relay, const Session& session, link::Backend& backend);

/// Returns the backend that a MOVED or ASK from `link` names. Returns nullptr for any other
/// redirection, and for a server that the plan does not have.
link::Backend* named_backend(Core& relay, const link::Link& link, const Redirection& to);

/// Returns true if only some keys of the pool have consistency "all", and the command has keys, but
/// none of those. For requests whose keys the relay cannot find in their bytes
/// (relay/shards/replica_acks.h).
bool is_exempt_from_acks(const PoolPlan& pool, const Command& command);
bool is_exempt_from_acks(const PoolPlan& pool, const wire::CommandSpec& spec, Arguments arguments);

/// Returns true if the command changes data with consistency "all", so that a shard refuses it
/// below its min_copies. PUBLISH, CONFIG SET and the like change no data.
bool needs_copies(const PoolPlan& pool, const wire::CommandSpec& spec, Arguments arguments);
/// The same for the bytes of one or more commands. Returns true for a command that it cannot judge.
bool request_needs_copies(const PoolPlan& pool, std::string_view request);

/// Calls Requests::before_command() for a write whose reply will wait for replicas. A marker must
/// not separate CLIENT CACHING from its command.
[[gnu::always_inline]] inline void before_command(Core& relay, link::Link& link,
                                                  const Command& command) {
  if (!link.redis.awaits_acks || link.redis.needs_end_marker) [[likely]]
    return;
  relay.requests.before_command(
      link, may_write(command.spec) && !follows_caching(command.session) &&
                !is_exempt_from_acks(*relay.backends.pool_of(link).plan, command));
}

/// Returns true if the pool has only one database. Clients know it by the number of the setting
/// `database`, and Session::database stays 0.
bool has_one_database(const Core& relay, const PoolPlan& pool);

}  // namespace quorate::redis
