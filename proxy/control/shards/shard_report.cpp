#include "proxy/control/shards/shard_report.h"

#include <fmt/format.h>

#include <algorithm>

#include "consensus/base/format.h"
#include "consensus/cluster/shard_name.h"

namespace quorate::control {

namespace {

bool is_out(const cluster::ClusterMap& map, const Failing& failing,
            const cluster::ShardServer& server) {
  return map.backends.at(server.backend).state == cluster::BackendState::kEjected ||
         failing.contains(server.backend);
}

std::string copies_warning(const cluster::ClusterMap& map, const Failing& failing,
                           const cluster::Shard& shard) {
  const std::string& primary = map.backends.at(shard.primary.backend).spec.address;
  if (!is_out(map, failing, shard.primary))
    return "has only one copy, on " + primary +
           (shard.lacks_copies() ? ", and refuses writes" : "");
  return copies_of(map, failing, shard) == 0 || !has_failover_target(map, shard)
             ? "does not serve: it waits for its primary " + primary +
                   ", because no replica can be promoted"
             : "has only one copy, on the replica that is promoted in place of " + primary;
}

std::vector<std::string> note_on_data_ids(const cluster::ClusterMap& map,
                                          const cluster::Pool& pool) {
  std::vector<const cluster::Backend*> servers = map.backends_in(pool.serial);
  std::erase_if(servers, [](const cluster::Backend* one) { return !one->refuses_data_id; });
  if (servers.empty() || pool.is_released()) return {};
  return {fmt::format(
      "pool {} may not notice servers that swap their addresses: it cannot write the key {} (by "
      "EVAL) at {}{}",
      pool.spec.name, cluster::kViewKey, servers.front()->spec.address,
      servers.size() > 1 ? fmt::format(" and {} more", servers.size() - 1) : "")};
}

}  // namespace

uint32_t copies_of(const cluster::ClusterMap& map, const Failing& failing,
                   const cluster::Shard& shard) {
  uint32_t copies = is_out(map, failing, shard.primary) ? 0 : 1;
  for (const cluster::ShardReplica& one : shard.replicas) {
    if (one.stage == cluster::ReplicaStage::kInSync && !is_out(map, failing, one.server)) ++copies;
  }
  return copies;
}

bool has_only_one_copy(const cluster::Pool& pool, uint32_t copies) {
  return has_shard_replicas(pool.spec.consistency) && copies == 1;
}

const char* role_in(const cluster::Shard& shard, cluster::BackendSerial backend) {
  if (shard.primary.backend == backend) return "primary";
  const cluster::ShardReplica* replica = shard.find_replica(backend);
  return replica != nullptr ? to_string(replica->stage) : "idle";
}

std::optional<std::string> join_refusal_text(const cluster::JoinRefusal& join_refusal,
                                             uint64_t unix_seconds) {
  if (join_refusal.text.empty()) return std::nullopt;
  if (join_refusal.failed_joins == 0) return join_refusal.text;
  const std::string next =
      join_refusal.next_attempt > unix_seconds
          ? fmt::format(", next attempt in {} s", join_refusal.next_attempt - unix_seconds)
          : "";
  return fmt::format("{} ({}{})", join_refusal.text,
                     base::counted(join_refusal.failed_joins, "failed join"), next);
}

std::vector<std::string> shard_warnings(const cluster::ClusterMap& map, const Failing& failing,
                                        const cluster::Pool& pool, uint64_t unix_seconds) {
  std::vector<std::string> lines;
  if (const auto why = pool.spec.is_becoming_none ? refusal_for_none(map, pool) : std::nullopt) {
    lines.push_back(
        fmt::format("pool {0}: is becoming \"none\", but {1}; if this lasts, start or remove that "
                    "server, or go "
                    "back with quorate pool set -p {0} --consistency {2}",
                    pool.spec.name, *why, to_string(pool.spec.consistency)));
  }
  for (const cluster::Shard& shard : pool.shards) {
    if (!has_shard_replicas(pool.spec.consistency) || copies_of(map, failing, shard) >= 2) continue;
    lines.push_back(fmt::format("pool {}: shard {} {}", pool.spec.name,
                                cluster::shown_shard_name(pool, shard.name),
                                copies_warning(map, failing, shard)));
  }
  for (const auto& [serial, backend] : map.backends) {
    // A removed Redis server still has the cluster's settings until the leader reaches it.
    const bool is_forgotten = backend.state == cluster::BackendState::kRemoved &&
                              pool.spec.protocol == cluster::Protocol::kMemcached;
    if (backend.pool != pool.serial || is_forgotten) continue;
    for (const std::string& text :
         {join_refusal_text(backend.join_refusal, unix_seconds).value_or(""),
          backend.join_refusal.warning}) {
      if (text.empty()) continue;
      lines.push_back(fmt::format("pool {}: {}: {}", pool.spec.name, backend.spec.address, text));
    }
  }
  return lines;
}

std::string note_on_min_replicas(uint32_t replicas, bool waits, size_t servers) {
  const std::string note = fmt::format(
      "has min-replicas-to-write {}, but its shard goes on with fewer replicas", replicas);
  if (servers <= replicas) return note + ": a shard of the pool has too few servers to demand that";
  return fmt::format("{}: to stop writes then, use {}min_copies = {}", note,
                     waits ? "" : "consistency \"all\" and ", replicas + 1);
}

std::vector<std::string> notes_on_copies(const cluster::ClusterMap& map,
                                         const cluster::Pool& pool) {
  if (!has_shard_replicas(pool.spec.consistency)) return note_on_data_ids(map, pool);
  const bool waits = pool.spec.consistency == cluster::Consistency::kAll;
  const std::string& name = pool.spec.name;
  std::vector<std::string> lines;
  const auto has_three = [](const cluster::Shard& shard) { return shard.managed.size() >= 3; };
  if (pool.predates_min_copies && std::ranges::any_of(pool.shards, has_three)) {
    lines.push_back(fmt::format(
        "pool {} is older than min_copies, so its shards acknowledge writes with one copy: set "
        "min_copies to 2, or to 1 to keep that, and run quorate apply",
        name));
  }
  const bool has_default = waits && map.cluster_version >= 4 && pool.spec.min_copies == 0 &&
                           !pool.predates_min_copies && !pool.spec.is_becoming_none;
  size_t smallest = cluster::kMaxShardServers;
  for (const cluster::Shard& shard : pool.shards) {
    const size_t servers = cluster::servers_of(map, pool, shard).size();
    smallest = std::min(smallest, servers);
    if (!has_default || servers < 3 || shard.min_copies > 1 || !lines.empty()) continue;
    lines.push_back(fmt::format(
        "pool {}: shard {} has {} servers, but acknowledges writes with one copy until three are "
        "in sync. A server that is being replaced does not count",
        name, cluster::shown_shard_name(pool, shard.name), servers));
  }
  for (const cluster::Shard& shard : pool.shards) {
    for (const cluster::ManagedServer& one : shard.managed) {
      const auto server = map.backends.find(one.server.backend);
      if (server == map.backends.end() || server->second.state == cluster::BackendState::kRemoved ||
          one.own.max_lag_s == 0 || one.own.min_replicas < (waits ? shard.min_copies : 1)) {
        continue;
      }
      lines.push_back(fmt::format("pool {}: {} {}", name, one.address,
                                  note_on_min_replicas(one.own.min_replicas, waits, smallest)));
      return lines;
    }
  }
  return lines;
}

std::vector<std::string> shard_readiness(const cluster::ClusterMap& map, const Failing& failing,
                                         const cluster::Pool& pool, uint64_t unix_seconds) {
  if (!has_shard_replicas(pool.spec.consistency)) return {};
  std::vector<std::string> lines = shard_warnings(map, failing, pool, unix_seconds);
  for (std::string& line : lines) line.insert(0, "[!]");
  const auto safe = static_cast<size_t>(std::ranges::count_if(
      pool.shards, [&](const auto& shard) { return copies_of(map, failing, shard) >= 2; }));
  lines.push_back(fmt::format("[{}]pool {}: {} of {} shards have a second copy",
                              safe == pool.shards.size() ? '+' : '!', pool.spec.name, safe,
                              pool.shards.size()));
  return lines;
}

relay::ShardFacts shard_facts(const cluster::ClusterMap& map, const Failing& failing,
                              const ProgressTable& progress, uint64_t unix_seconds) {
  relay::ShardFacts facts;
  for (const auto& [serial, pool] : map.pools) {
    if (pool.shards.empty()) continue;
    const std::vector<cluster::Loss>& records = pool.losses.records;
    facts.pools[pool.spec.name] = {shard_warnings(map, failing, pool, unix_seconds),
                                   pool.losses.count,
                                   records.empty() ? "" : loss_text(pool, records.back())};
  }
  if (facts.pools.empty()) return facts;
  for (const auto& [serial, backend] : map.backends) {
    const cluster::Shard* shard = shard_of(map, backend);
    if (shard == nullptr) continue;
    facts.servers[serial] = {cluster::shown_shard_name(map.pools.at(backend.pool), shard->name),
                             role_in(*shard, serial), progress.lag_of(*shard, serial)};
  }
  return facts;
}

}  // namespace quorate::control
