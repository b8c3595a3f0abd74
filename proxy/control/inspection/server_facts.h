// ServerFacts: what a server says about itself, and whether that suits its role in a pool. Pure.
// Called by the inspections in io/, and by the survey of `quorate init`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "backends/redis/info.h"

namespace quorate::control {

enum class ServerKind : uint8_t { kRedis, kSentinel, kClusterNode, kMemcached };

/// A primary that a Sentinel monitors.
struct MonitoredPrimary {
  std::string name;
  std::string address;
  uint64_t sentinels = 0;
};

/// The texts are the server's own, and may be hostile. Addresses and names are sanitized.
struct ServerFacts {
  ServerKind kind = ServerKind::kRedis;
  std::string version{};
  std::string run_id{};
  uint64_t keys = 0;  ///< in all databases
  bool is_loading = false;
  bool is_replica = false;
  std::string source{};                 ///< the address of a replica's primary
  std::string replid{};                 ///< a replica has that of its primary
  std::vector<std::string> replicas{};  ///< the addresses of the connected ones
  bool lacks_replicas = false;          ///< it has min-replicas-to-write, and no good replica
  uint16_t tcp_port = 0;
  bool evicts = false;  ///< it may evict any key, as a cache does
  std::vector<MonitoredPrimary> monitored{};
};

/// The role in which a pool uses a Redis server.
enum class RedisRole : uint8_t { kPrimary, kReplica, kClusterNode, kSentinel, kShardServer };

/// `info` has the default sections of a Redis server's INFO.
ServerFacts facts_in(const redis::Info& info);
/// Returns why the server cannot have the role, or nullopt. The words continue its address.
std::optional<std::string> refusal_for(const ServerFacts& server, RedisRole needed);

}  // namespace quorate::control
