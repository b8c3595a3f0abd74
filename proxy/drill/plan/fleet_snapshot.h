// FleetSnapshot: the proxies, pools and servers at one moment, as far as a drill's plan needs them.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "consensus/base/time.h"

namespace quorate::drill {

struct FleetBackend {
  std::string address;
  std::string name;
  std::string zone;
  std::string shard;  ///< empty in a pool without shards
  /// The server answers, and has its copy: it is not down, drained or still syncing.
  bool in_use = true;
  bool spare = false;      ///< a spare that stands in for no backend yet
  bool is_faulty = false;  ///< a byzantine pool has evidence against the server
};

/// Keys that live on the same servers.
struct KeyGroup {
  double share = 0;                  ///< of the pool's keys; 0 to 1
  std::vector<std::string> holders;  ///< addresses; of a shard, the primary and then its replicas
};

struct FleetPrefix {
  std::string prefix;
  std::string pool;         ///< the pool that has these keys; or
  std::string consistency;  ///< the consistency of these keys
};

struct FleetPool {
  std::string name;
  bool memcached = false;
  std::string consistency = "none";  ///< these three as in quorate.toml; `discovery` may be empty
  std::string on_eject = "keep";
  std::string discovery;
  uint32_t replicas = 1;
  uint32_t min_up = 1;
  bool ejects = true;  ///< false if the health checks never eject a backend
  bool healthy = true;
  bool linearizable = false;  ///< the pool guarantees that, also for its reads
  base::Duration busy_timeout = std::chrono::seconds(5);
  base::Duration command_timeout = busy_timeout;       ///< request_timeout, if the pool has one
  base::Duration detection = std::chrono::seconds(1);  ///< from a death to the ejection
  std::vector<FleetBackend> backends;
  std::vector<KeyGroup> groups;  ///< empty if the ring was not read
  std::vector<FleetPrefix> prefixes;
  std::map<std::string, uint64_t> min_copies{};  ///< of each shard, by the address of its primary
  std::string default_server{};  ///< the address that has the keys outside sharded_prefixes

  bool is_byzantine() const { return consistency == "byzantine"; }
  /// Returns true if a quorum of a key's servers decides.
  bool is_quorum() const { return consistency == "quorum" || is_byzantine(); }
};

struct FleetProxy {
  std::string name;
  std::string zone;
  bool votes = true;
  bool is_leader = false;
  bool is_reachable = true;
};

struct FleetSnapshot {
  std::vector<FleetProxy> proxies;   ///< empty for a proxy without a cluster
  std::vector<std::string> reached;  ///< the proxies whose listeners the canaries can use
  std::vector<FleetPool> pools;
};

/// Returns what `now` still lacks of `before`, such as "10.0.1.1:6379 is not in use". Returns
/// nullopt if all is healthy again. What was down before does not have to come back.
std::optional<std::string> still_missing(const FleetSnapshot& before, const FleetSnapshot& now);

}  // namespace quorate::drill
