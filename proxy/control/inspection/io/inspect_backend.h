// Inspects one backend, for `quorate check --online` and before a change: logs in, reads the
// version and the role, and checks that the server suits the pool. The calls change nothing on the
// server. They block, and must not run on an event loop. All bytes pass a BlockingClient, because
// Debian's hiredis has no TLS, and libmemcached skips SASL on unix sockets.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "backends/tls/peer.h"
#include "consensus/base/time.h"
#include "consensus/failover/server_state.h"
#include "proxy/config/settings.h"
#include "proxy/control/discovery/discovery.h"
#include "proxy/control/fleet/server_differences.h"
#include "proxy/control/inspection/server_facts.h"

namespace quorate::control {

/// What decides whether a Redis server can be a replica of another one.
struct ShardServerInfo {
  std::optional<failover::ServerState> seen;  ///< not empty if Inspection::ok()
  bool replicates_with_tls = false;           ///< tls-replication
  /// Whether the port has TLS at which others replicate from it. Unknown with `replicate_from`.
  std::optional<bool> serves_replicas_with_tls;
};

struct Inspection {
  std::string problem;          ///< empty if the server can serve this pool
  std::string note;             ///< what the operator should know all the same
  std::string version;          ///< empty if the server was not reached
  std::string run_id;           ///< redis: names the server's process
  std::string role;             ///< redis: "master", "slave", "sentinel"
  std::string eviction_policy;  ///< redis: "noeviction", "allkeys-lru", …
  FoundServers servers;         ///< the servers that a seed has named
  ShardServerInfo shard;        ///< only for RedisRole::kShardServer
  tls::Peer peer;               ///< empty without TLS

  bool ok() const { return problem.empty(); }
  /// Returns the feature that fails although the server can serve this pool, or nullopt.
  std::optional<std::string> warning() const {
    if (!shard.seen || shard.seen->capabilities.warning.empty()) return std::nullopt;
    return shard.seen->capabilities.warning;
  }
};

/// Returns the TLS, login and database that the pool uses for the server at `address`.
config::BackendSettings discovered_backend(const config::PoolSettings& pool,
                                           const config::Address& address);
/// Looks at a sentinel or cluster node in the `backends` of a pool with discovery.
Inspection inspect_seed(const config::PoolSettings& pool, const config::Address& address);
/// `timeout` bounds the connect and each answer.
Inspection inspect_redis(const config::BackendSettings& backend, RedisRole needed,
                         base::Duration timeout);
Inspection inspect_memcached(const config::BackendSettings& backend, base::Duration timeout);
/// Checks what the pool's leases and near cache need, unless `found` has a problem already.
void inspect_for_lists(const config::PoolSettings& pool, const config::BackendSettings& backend,
                       Inspection& found);
/// Like the functions above, but also checks what the copies of the pool need.
/// With `accepts_sentinel`, a Sentinel that manages the server is no problem.
/// REQUIRES: the pool has no discovery.
Inspection inspect_server(const config::PoolSettings& pool, const config::BackendSettings& backend,
                          bool accepts_sentinel = false);

/// Returns kUnknown if the server does not tell its settings.
cluster::Persistence inspect_persistence(const config::PoolSettings& pool,
                                         const config::BackendSettings& backend);

/// Reads what compare_servers() needs, from several servers at a time. A server that does not
/// answer, or whose turn comes after `end`, tells nothing.
std::vector<ComparedServer> inspect_configs(const config::PoolSettings& pool,
                                            std::span<const config::BackendSettings> servers,
                                            base::Duration timeout,
                                            base::Instant end = base::kNever);
/// Returns each primary that a seed has named, and behind it its replicas.
std::vector<config::BackendSettings> discovered_backends(const config::PoolSettings& pool,
                                                         const FoundServers& found);

/// Predicts the refusals of the cluster, which polls each server again before it makes it a
/// replica. Sets the problem of each server that could not be a replica. `servers` are the
/// inspections of one shard, in the order of the file. A server that already has a problem keeps
/// it. Without `known_primary`, the servers' data tell which one is the primary, and each server
/// must also be able to replicate the others. With it, a larger server may replace a smaller one.
void compare_servers_of_shard(std::span<Inspection* const> servers,
                              Inspection* known_primary = nullptr);

/// Adds advice to the problem if the server has TLS and `address` has none, or the reverse. No
/// password is sent.
void add_advice_on_tls(const config::Address& address, base::Duration timeout, Inspection& found);
/// Returns the version, the cipher and the expiry of the certificate, or "-" without TLS.
std::string tls_text(const tls::Peer& peer);

}  // namespace quorate::control
