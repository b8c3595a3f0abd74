// The cross-checks of a pool's `consistency`. The guarantees of a quorum pool depend on every
// condition here, so all findings are errors.
#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "consensus/base/format.h"
#include "consensus/cluster/shard.h"
#include "proxy/config/address.h"
#include "proxy/config/checks/table_checks.h"
#include "proxy/config/policies.h"
#include "proxy/config/text_of.h"

namespace quorate::config {
namespace {

/// Refuses spares, and a server that is listed twice.
void check_own_servers(const PoolSettings& pool, const TableFindings& table) {
  const auto& backends = pool.backends;
  for (size_t i = 0; i < backends.size(); ++i) {
    const BackendSettings& one = backends[i];
    if (one.spare) table.backend(i).error("spare", "spare: a quorum pool cannot have spares");
    if (!table.backend(i).are_valid({"address"})) continue;
    const auto earlier = backends.begin() + static_cast<std::ptrdiff_t>(i);
    const auto twin = std::find_if(backends.begin(), earlier, [&](const BackendSettings& other) {
      return arrives_at(one.address, other.address);
    });
    if (twin != earlier) {
      table.backend(i).error(
          "address",
          "this server is listed twice; two replicas on one server would be lost together");
    }
  }
}

void check_quorum_backends(const PoolSettings& pool, const TableFindings& table) {
  if (pool.backends.size() < pool.replicas) {
    table.error("backends", "backends: " + std::to_string(pool.backends.size()) + " for " +
                                std::to_string(pool.replicas) +
                                " replicas; each replica needs its own backend");
  }
  for (size_t i = 0; i < pool.backends.size(); ++i) {
    if (pool.backends[i].database() == 0) continue;
    table.backend(i).error("db",
                           "db: a quorum pool uses only database 0 of its servers; the pool's "
                           "\"database\" is the number that clients select");
  }
  check_own_servers(pool, table);
}

bool waits_for_replicas(const PoolSettings& pool) {
  return pool.consistency == Consistency::kAll ||
         std::ranges::contains(pool.rules, Consistency::kAll, &RuleSettings::consistency);
}

/// Checks the servers of one shard, given by their indexes in `pool.backends`.
void check_shard(const PoolSettings& pool, const TableFindings& table,
                 const std::vector<size_t>& servers) {
  const BackendSettings& first = pool.backends[servers.front()];
  if (servers.size() > cluster::kMaxShardServers) {
    table.backend(servers.back())
        .error("address", "a shard can have at most " + std::to_string(cluster::kMaxShardServers) +
                              " servers");
  }
  if (servers.size() == 1 && has_shard_replicas(pool.consistency)) {
    table.backend(servers.front())
        .warning("address",
                 "this shard has one server, and so one copy of its keys; give it a replica: "
                 "backends = [[PRIMARY, REPLICA], …]");
  }
  if (servers.size() < pool.min_copies && waits_for_replicas(pool)) {
    table.backend(servers.front())
        .error("address", "min_copies is " + std::to_string(pool.min_copies) +
                              ", but this shard has " + base::counted(servers.size(), "server"));
  }
  for (const size_t i : servers) {
    const BackendSettings& one = pool.backends[i];
    if (one.weight != first.weight) {
      table.backend(i).error("weight", "weight: the servers of a shard must have the same weight");
    }
    if (one.database() != first.database()) {
      table.backend(i).error("db", "db: the servers of a shard must use the same database");
    }
    const bool replicates = pool.protocol == Protocol::kRedis && servers.size() > 1;
    if (replicates && one.address.is_unix() && !one.replicate_from) {
      table.backend(i).error("address",
                             "Redis cannot replicate over a unix socket; add replicate_from = "
                             "\"host:port\", at which the other servers reach this one");
    }
  }
}

void check_shards(const PoolSettings& pool, const TableFindings& table, bool is_alone) {
  const std::string mode = "consistency " + toml_of(pool.consistency);
  const auto refuse = [&](std::string_view key, const std::string& why) {
    if (table.are_valid({key})) table.error(table.first_set(key, "backends"), why);
  };
  if (pool.replicas != 1) {
    refuse("replicas",
           "replicas: with shards, each server of a shard keeps one copy; list the "
           "servers in backends = [[PRIMARY, REPLICA], …] instead");
  }
  if (pool.protocol == Protocol::kMemcached && pool.consistency == Consistency::kAll) {
    refuse("consistency", mode +
                              " is available for redis pools only, because memcached may "
                              "forget a key at any time; use \"async\"");
  }
  if (is_alone) {
    refuse("consistency", (has_shard_replicas(pool.consistency) ? mode : "a pool with shards") +
                              " needs a [cluster] with a data_dir: the primary of each shard is "
                              "stored there");
  }
  const bool must_keep = pool.protocol == Protocol::kRedis && has_shard_replicas(pool.consistency);
  if (pool.on_eject == OnEject::kSpare || (must_keep && pool.on_eject != OnEject::kKeep)) {
    refuse("on_eject", "on_eject " + toml_of(pool.on_eject) +
                           " with shards; use \"keep\": a replica replaces an ejected primary");
  }
  if (pool.distribution == Distribution::kRandom && has_shard_replicas(pool.consistency)) {
    refuse("distribution", "distribution \"random\" with " + mode + "; a key needs one shard");
  }
  if (pool.discovery != Discovery::kNone) {
    refuse("discovery", "discovery " + toml_of(pool.discovery) +
                            " with shards; either quorate or the servers choose the primary");
  }
  if (!table.are_valid({"backends"})) return;
  check_own_servers(pool, table);
  std::map<std::string_view, std::vector<size_t>> shards;
  for (size_t i = 0; i < pool.backends.size(); ++i) {
    if (table.backend(i).are_valid({"address"})) shards[pool.backends[i].shard_name()].push_back(i);
  }
  for (const auto& [name, servers] : shards) check_shard(pool, table, servers);
  if (!has_shard_replicas(pool.consistency) && shards.size() < pool.backends.size()) {
    table.warning(
        table.first_set("consistency", "backends"),
        mode + " uses only one server of each shard; \"async\" and \"all\" use the others");
  }
}

void check_mac_key(const PoolSettings& pool, Scope scope, const TableFindings& table) {
  if (pool.protocol != Protocol::kRedis || !table.are_valid({"mac_key"})) return;
  if (trusts_servers(pool.consistency)) {
    if (!pool.mac_key.empty()) table.error("mac_key", R"(mac_key: needs consistency "byzantine")");
  } else if (pool.mac_key.empty()) {
    table.error(table.first_set("mac_key", "consistency"),
                "consistency \"byzantine\" needs mac_key = \"${file:/path}\", the same at every "
                "proxy; `openssl rand -base64 32` prints a new key");
  } else if (scope == Scope::kProxy && pool.mac_key.starts_with(kKeyIdMark)) {
    table.error("mac_key",
                "mac_key: a proxy needs the key itself, not its id; write \"${file:/path}\"");
  }
}

}  // namespace

void check_consistency(const PoolSettings& pool, Scope scope, const TableFindings& table,
                       bool is_alone) {
  if (!table.are_valid({"consistency", "replicas", "protocol"})) return;
  check_mac_key(pool, scope, table);
  if (pool.bounded_loss && pool.consistency != Consistency::kAsync) {
    table.error("bounded_loss", "bounded_loss: needs consistency \"async\"");
  }
  if (pool.min_copies != 0 && !waits_for_replicas(pool) && table.are_valid({"min_copies"})) {
    table.warning("min_copies", "min_copies has no effect without consistency \"all\"");
  }
  if (pool.hash == HashKind::kRedisCluster && !pool.is_quorum()) {
    table.error("hash", R"(hash "redis-cluster" needs consistency "quorum")");
  }
  if (pool.has_shards() && !pool.is_quorum()) return check_shards(pool, table, is_alone);
  if (!pool.is_quorum()) {
    if (pool.replicas != 1) {
      table.error("replicas", "replicas: consistency " + toml_of(pool.consistency) +
                                  " keeps one copy of a key; " + toml_of(Consistency::kQuorum) +
                                  " keeps 3 or 5");
    }
    return;
  }
  const std::string mode = "consistency " + toml_of(pool.consistency);
  const auto refuse = [&](std::string_view key, const std::string& why) {
    table.error(table.first_set(key, "consistency"), why);
  };
  if (pool.protocol != Protocol::kRedis) {
    refuse("protocol", mode + " is available for redis pools only");
  }
  if (pool.has_shards()) {
    refuse("backends", "backends: " + mode + " takes one list of servers, without shards");
  }
  if (!trusts_servers(pool.consistency)) {
    if (pool.replicas != cluster::kByzantineReplicas) {
      refuse("replicas", "replicas: " + std::to_string(pool.replicas) + " with " + mode +
                             "; this mode needs exactly 4");
    }
  } else if (pool.replicas != 3 && pool.replicas != 5) {
    refuse("replicas", "replicas: " + std::to_string(pool.replicas) + " with " + mode +
                           "; a quorum needs 3 or 5");
  }
  if (is_alone) {
    refuse("consistency", mode +
                              " needs a [cluster] with a data_dir: the owners and replicas of the "
                              "keys are stored there");
  }
  if (table.are_valid({"distribution"}) && pool.distribution != Distribution::kRing) {
    refuse("distribution", "distribution " + toml_of(pool.distribution) + " with " + mode +
                               "; replicas are placed on a \"ring\" only");
  }
  if (table.are_valid({"hash"}) && ring::is_twemproxy_hash(pool.hash)) {
    refuse("hash", "hash " + toml_of(pool.hash) + " with " + mode +
                       R"(; replicas are placed by "xxh3" or "redis-cluster" only)");
  }
  if (table.are_valid({"hash_tag"}) && pool.hash == HashKind::kRedisCluster &&
      pool.hash_tag != "{}") {
    refuse("hash_tag", R"(hash_tag: hash "redis-cluster" needs "{}", as in Redis Cluster)");
  }
  if (table.are_valid({"on_eject"}) && pool.on_eject != OnEject::kKeep) {
    refuse("on_eject",
           "on_eject " + toml_of(pool.on_eject) + " with " + mode +
               "; use \"keep\": the other replicas serve the keys of an ejected backend");
  }
  if (table.are_valid({"discovery"}) && pool.discovery != Discovery::kNone) {
    refuse("discovery", "discovery " + toml_of(pool.discovery) + " with " + mode +
                            "; a quorum pool needs an explicit list of backends");
  }
  if (table.are_valid({"backends"})) check_quorum_backends(pool, table);
}

}  // namespace quorate::config
