#include "proxy/config/checks/zone_checks.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::config {
namespace {

using ZoneSizes = std::map<std::string_view, uint32_t>;

void check_zones_of_replicas(const PoolSettings& pool, const TableFindings& table,
                             const ZoneSizes& zones) {
  // The ring spreads the replicas of a key as evenly as the zones allow.
  uint32_t harmless = 0;
  for (const auto& [zone, servers] : zones) harmless += std::min(servers, pool.replicas / 2);
  if (harmless >= pool.replicas || pool.backends.size() < pool.replicas) return;
  table.warning("backends",
                "backends: with these " + std::to_string(zones.size()) +
                    " zones, one zone holds a majority of the " + std::to_string(pool.replicas) +
                    " replicas of a key, so the loss of that zone stops the key; spread the "
                    "backends evenly over 3 or more zones");
}

void check_zones_of_shards(const PoolSettings& pool, const TableFindings& table) {
  std::map<std::string_view, std::vector<size_t>> shards;
  for (size_t i = 0; i < pool.backends.size(); ++i)
    shards[pool.backends[i].shard_name()].push_back(i);
  for (const auto& [name, servers] : shards) {
    const std::string& zone = pool.backends[servers.front()].zone;
    const auto is_there = [&](size_t i) { return pool.backends[i].zone == zone; };
    if (servers.size() < 2 || zone.empty() || !std::ranges::all_of(servers, is_there)) continue;
    table.backend(servers.back())
        .warning("zone",
                 "zone: all servers of this shard are in one zone, so the loss of that zone stops "
                 "the shard");
  }
}

}  // namespace

void check_zones(const PoolSettings& pool, const TableFindings& table) {
  if (!table.are_valid({"backends", "consistency", "replicas"})) return;
  ZoneSizes zones;
  for (const BackendSettings& backend : pool.backends) ++zones[backend.zone];
  if (zones.size() < 2) return;
  if (pool.is_quorum()) check_zones_of_replicas(pool, table, zones);
  if (has_shard_replicas(pool.consistency)) check_zones_of_shards(pool, table);
}

}  // namespace quorate::config
