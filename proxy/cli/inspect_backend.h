// Looks at one backend from outside, for `quorate check --online`: can it be reached with the
// configured credentials, what is it, would it serve. Blocks until it answers or times out: never
// on the data path and never on a loop. Changes nothing there. Redis is asked through hiredis;
// memcached over a socket of our own, because libmemcached leaves out SASL on unix sockets.
#pragma once

#include <string>

#include "consensus/base/time.h"
#include "proxy/config/settings.h"
#include "proxy/control/discovery.h"

namespace quorate::cli {

struct Inspection {
  std::string problem;            ///< why it cannot serve this pool; empty: it can
  std::string version;            ///< empty when it was not reached
  std::string role;               ///< redis: "master", "slave", "sentinel"
  std::string eviction_policy;    ///< redis: "noeviction", "allkeys-lru", …
  control::FoundServers servers;  ///< of a seed: the servers that it names

  bool ok() const { return problem.empty(); }
};

/// What a pool needs a Redis server to be.
enum class RedisRole : uint8_t { kPrimary, kReplica, kClusterNode, kSentinel };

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
