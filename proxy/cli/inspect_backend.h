// Inspects one backend for `quorate check --online`: logs in, reads the version and the role, and
// checks that the server suits the pool. The calls change nothing on the server. They block, and
// must not run on an event loop. Redis is queried through hiredis. memcached is queried over a
// plain socket, because libmemcached skips SASL on unix sockets.
#pragma once

#include <cstdint>
#include <string>

#include "consensus/base/time.h"
#include "proxy/config/settings.h"
#include "proxy/control/discovery.h"

namespace quorate::cli {

/// What decides whether a Redis server can follow another one.
struct ShardFacts {
  bool has_keys = false;    ///< in any database
  bool has_view = false;    ///< the server is or was part of a shard
  uint64_t max_memory = 0;  ///< bytes; 0 for no limit
  std::string history;      ///< master_replid: equal on a primary and its replicas
};

struct Inspection {
  std::string problem;            ///< empty if the server can serve this pool
  std::string version;            ///< empty if the server was not reached
  std::string role;               ///< redis: "master", "slave", "sentinel"
  std::string eviction_policy;    ///< redis: "noeviction", "allkeys-lru", …
  control::FoundServers servers;  ///< the servers that a seed has named
  ShardFacts shard;               ///< only for RedisRole::kShardServer

  bool ok() const { return problem.empty(); }
};

/// The role in which a pool uses a Redis server.
enum class RedisRole : uint8_t { kPrimary, kReplica, kClusterNode, kSentinel, kShardServer };

/// Returns the login and database that a pool with discovery uses for the server at `address`.
config::BackendSettings discovered_backend(const config::PoolSettings& pool,
                                           const config::Address& address);
/// Looks at a sentinel or cluster node in the `backends` of a pool with discovery.
Inspection inspect_seed(const config::PoolSettings& pool, const config::Address& address);
/// `timeout` bounds the connect and each answer.
Inspection inspect_redis(const config::BackendSettings& backend, RedisRole needed,
                         base::Duration timeout);
Inspection inspect_memcached(const config::BackendSettings& backend, base::Duration timeout);

}  // namespace quorate::cli
