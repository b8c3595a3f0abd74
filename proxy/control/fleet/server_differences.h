// Compares the servers of one pool, and names each difference that clients can notice. Replicas
// count, because they may be promoted. Pure. A plan, `quorate check --online`, `quorate init` and
// the status all show these lines.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "proxy/config/settings.h"
#include "proxy/control/fleet/server_config.h"

namespace quorate::control {

struct ComparedServer {
  std::string address;
  ServerConfig config{};
  bool has_db = false;  ///< its backend has a `db`
  bool is_new = false;  ///< a plan adds it
};

struct ServerDifferences {
  std::vector<std::string> lines{};  ///< one for each setting that differs
  std::string unknown{};             ///< what could not be compared, or empty
};

ServerDifferences compare_servers(std::span<const ComparedServer> servers,
                                  cluster::Protocol protocol, cluster::Consistency consistency);

struct ServersVerdict {
  std::string refusal{};  ///< why a plan stops, with the other differences; or empty
  std::vector<std::string> warnings{};
};

/// Adds two verdicts to the comparison. A plan stops if a new server sends fewer keyspace events
/// than each primary, because subscribers would get no error. And SCAN fails if a server's cursors
/// leave too few bits for the proxy (proxy/redis/data/scans.h). `settings` has the other pools.
/// With `migrates`, the pool is about to migrate keys.
ServersVerdict judge_servers(std::span<const ComparedServer> servers,
                             const config::Settings& settings, const config::PoolSettings& pool,
                             bool migrates);

}  // namespace quorate::control
