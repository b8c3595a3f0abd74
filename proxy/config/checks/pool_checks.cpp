// The cross-checks of one [pool.NAME]: timeouts, discovery, placement, ejection, backends, users.
#include <algorithm>
#include <map>
#include <string>

#include "backends/wire/acl.h"
#include "proxy/config/address.h"
#include "proxy/config/checks/table_checks.h"
#include "proxy/config/text_of.h"

namespace quorate::config {
namespace {

/// Returns "probe_timeout (2s)".
std::string with_value(const PoolSettings& pool, const std::string& key, Duration value) {
  return key + " (" + (pool.secrets.contains(key) ? "(secret)" : duration_text(value)) + ")";
}

void check_pool_times(const PoolSettings& pool, const TableFindings& table) {
  const PoolLimits& times = pool.limits;
  if (table.are_valid({"reconnect_backoff", "reconnect_backoff_max"}) &&
      times.reconnect_backoff > times.reconnect_backoff_max) {
    table.error(table.first_set("reconnect_backoff", "reconnect_backoff_max"),
                with_value(pool, "reconnect_backoff", times.reconnect_backoff) +
                    " is longer than " +
                    with_value(pool, "reconnect_backoff_max", times.reconnect_backoff_max));
  }
  if (table.are_valid({"keepalive"}) && times.keepalive % 1s != 0s) {
    table.error("keepalive", "keepalive: must be a whole number of seconds");
  }
  if (table.are_valid({"connect_timeout", "request_timeout"}) && times.request_timeout > 0s &&
      times.connect_timeout > times.request_timeout) {
    table.warning(table.first_set("connect_timeout", "request_timeout"),
                  with_value(pool, "connect_timeout", times.connect_timeout) + " is longer than " +
                      with_value(pool, "request_timeout", times.request_timeout) +
                      ": commands time out while the connection is still being made");
  }
}

void check_database(const PoolSettings& pool, const TableFindings& table) {
  if (!table.are_valid({"database", "consistency", "discovery", "backends"})) return;
  const bool has_one =
      pool.is_quorum() || pool.discovery == Discovery::kCluster ||
      std::ranges::any_of(pool.backends, [](const auto& one) { return one.db.has_value(); });
  if (pool.limits.database == 0 || has_one) return;
  table.error("database",
              "database: the clients of this pool can select every database of its servers; to "
              "serve only one, set \"db\" in the backends");
}

// With discovery, the keys for placement and ejection have no effect.
void check_discovery(const PoolSettings& pool, const TableFindings& table) {
  if (!table.are_valid(
          {"discovery", "reads", "sentinel_name", "sentinel_user", "sentinel_password"}))
    return;
  const bool none = pool.discovery == Discovery::kNone;
  const bool sentinel = pool.discovery == Discovery::kSentinel;
  if (sentinel && pool.sentinel_name.empty()) {
    table.error("discovery",
                "discovery: \"sentinel\" needs \"sentinel_name\", the name of the primary");
  }
  if (none && pool.reads == Reads::kReplica && !pool.has_shards()) {
    table.error(
        "reads",
        "reads: \"replica\" needs replicas: consistency \"async\" or \"all\", or \"discovery\"");
  }
  if (pool.reads == Reads::kEarly && !pool.has_shards()) {
    table.error("reads", "reads: \"early\" needs consistency \"all\", whose reads otherwise wait");
  }
  if (!pool.sentinel_user.empty() && pool.sentinel_password.empty()) {
    table.error("sentinel_user", "sentinel_user: needs a \"sentinel_password\"");
  }
  const auto unused = [&](std::string_view key, std::string_view why) {
    if (table.is_set(key)) {
      table.warning(key, std::string(key) + " has no effect: " + std::string(why));
    }
  };
  if (!sentinel && !pool.answers_as_sentinel() && !pool.sentinel_name.empty()) {
    unused("sentinel_name", "discovery is not \"sentinel\"");
  }
  if (none) return;
  for (size_t i = 0; i < pool.backends.size(); ++i) {
    if (!pool.backends[i].address.is_unix()) continue;
    table.backend(i).error("address", "discovery: needs TCP addresses, not a unix socket");
  }
  const PoolSettings defaults = default_pool(pool.protocol, Distribution::kRing);
  const auto ignored = [&](std::string_view key, bool differs) {
    if (differs) unused(key, "with discovery, the servers decide placement and failover");
  };
  ignored("hash", pool.hash != defaults.hash);
  ignored("distribution", pool.distribution != defaults.distribution);
  ignored("points", pool.points != defaults.points);
  ignored("hash_tag", pool.hash_tag != defaults.hash_tag);
  ignored("on_eject", pool.on_eject != defaults.on_eject);
  ignored("probe_failures", pool.probe_failures != defaults.probe_failures);
  ignored("readmit_after", pool.readmit_after != defaults.readmit_after);
  ignored("min_up", pool.min_up != defaults.min_up);
}

void check_advertise(const PoolSettings& pool, const TableFindings& table) {
  const auto check = [&table](const std::string& key, const std::optional<Address>& address,
                              bool is_used, const std::string& users) {
    if (!address || !table.are_valid({key})) return;
    if (address->is_unix() || address->port == 0 || is_wildcard_host(*address)) {
      table.error(key, key + ": needs a host and a port to which clients can connect");
    } else if (!is_used) {
      table.warning(key, key + " has no effect without " + users);
    }
  };
  check("advertise", pool.advertise, pool.lists_proxies(), "emulate_cluster or sentinel_listen");
  check("sentinel_advertise", pool.sentinel_advertise, pool.has_sentinel_port(), "sentinel_listen");
}

void check_weights(const PoolSettings& pool, const TableFindings& table) {
  const uint32_t heaviest = ring::max_weight(pool.distribution);
  uint64_t weights = 0;
  bool all_fit = true;
  for (size_t i = 0; i < pool.backends.size(); ++i) {
    const uint32_t weight = pool.backends[i].weight;
    weights += weight;
    if (weight <= heaviest) continue;
    all_fit = false;
    table.backend(i).error(
        "weight", "weight: " + std::to_string(weight) + " is above " + std::to_string(heaviest) +
                      ", the maximum for distribution " + toml_of(pool.distribution));
  }
  if (!all_fit || !table.are_valid({"points"})) return;
  if (pool.distribution == Distribution::kRing && weights * pool.points > ring::Ring::kMaxPoints) {
    table.error(table.first_set("points", "backends"),
                "points: " + std::to_string(pool.points) + " times a total weight of " +
                    std::to_string(weights) + " is " + std::to_string(weights * pool.points) +
                    " points; a ring has at most " + std::to_string(ring::Ring::kMaxPoints));
  }
}

void check_placement(const PoolSettings& pool, const TableFindings& table) {
  if (!table.are_valid({"distribution", "backends"})) return;
  // Without weights, "libmemcached-consistent" makes its points with the hash of the keys.
  const auto heavy = std::ranges::find_if(
      pool.backends, [](const BackendSettings& one) { return one.weight > 1; });
  const bool switches =
      pool.distribution == Distribution::kLibmemcachedConsistent && heavy != pool.backends.end();
  if (switches) {
    table.backend(static_cast<size_t>(heavy - pool.backends.begin()))
        .warning("weight",
                 "weight: as in libmemcached, a weight above 1 switches to another ring, and most "
                 "keys move when the last such backend leaves; distribution "
                 "\"libmemcached-ketama\" with hash " +
                     toml_of(pool.hash) + " always has that ring");
  }
  const bool circle = switches || pool.distribution == Distribution::kRing ||
                      pool.distribution == Distribution::kKetama ||
                      pool.distribution == Distribution::kLibmemcachedKetama;
  if (table.are_valid({"hash"}) && pool.backends.size() > 1 && circle &&
      pool.hash == HashKind::kCrc32) {
    table.warning("hash", "hash \"crc32\" has 15 bits, as in twemproxy: with " +
                              toml_of(pool.distribution) +
                              " practically every key goes to one backend; \"crc32a\" has 32");
  }
  if (pool.backends.size() > 1 && pool.distribution == Distribution::kRandom) {
    table.warning("distribution",
                  "distribution \"random\" ignores the key: a read may go to a different backend "
                  "than the write");
  }
  check_weights(pool, table);
}

void check_spares(const PoolSettings& pool, const TableFindings& table) {
  const auto spare = std::ranges::find(pool.backends, true, &BackendSettings::spare);
  const bool has_spare = spare != pool.backends.end();
  if (has_spare && std::ranges::all_of(pool.backends, &BackendSettings::spare)) {
    table.error("backends",
                "backends: all are spares; the pool needs at least one regular backend");
  } else if (has_spare && pool.on_eject != OnEject::kSpare) {
    const auto index = static_cast<size_t>(spare - pool.backends.begin());
    table.backend(index).warning("spare",
                                 "spare has no effect: on_eject is " + toml_of(pool.on_eject));
  } else if (!has_spare && pool.on_eject == OnEject::kSpare) {
    table.warning(
        "on_eject",
        "on_eject \"spare\": no backend has spare = true, so the pool behaves as with \"keep\"");
  }
}

void check_ejection(const PoolSettings& pool, const TableFindings& table) {
  if (!table.are_valid({"min_up", "on_eject", "probe_failures", "backends", "readmit_after"}))
    return;
  const auto nodes = pool.ring_nodes();
  const auto regular = pool.has_shards()
                           ? std::ssize(nodes)
                           : std::ranges::count(pool.backends, false, &BackendSettings::spare);
  const std::string noun = pool.has_shards() ? " shard" : " backend";
  if (table.is_set("min_up") && pool.min_up > static_cast<uint64_t>(regular)) {
    table.error("min_up", "min_up is " + std::to_string(pool.min_up) + ", but the pool has " +
                              std::to_string(regular) + noun + (regular == 1 ? "" : "s") +
                              (regular < std::ssize(nodes) ? ", not counting spares" : ""));
  }
  check_spares(pool, table);
  if (pool.min_up == 0 && pool.on_eject != OnEject::kKeep) {
    table.error("min_up", "min_up: 0 with on_eject " + toml_of(pool.on_eject) +
                              " could leave no backend to move keys to; use at least 1");
  }
  if (pool.probe_failures > 0) return;
  const PoolSettings defaults;
  const auto unused = [&](std::string_view key, bool differs) {
    if (table.is_set(key) && differs) {
      table.warning(key,
                    std::string(key) + " has no effect: with probe_failures 0 nothing is ejected");
    }
  };
  unused("on_eject", pool.on_eject != defaults.on_eject);
  unused("readmit_after", pool.readmit_after != defaults.readmit_after);
  unused("min_up", pool.min_up != defaults.min_up);
}

void check_names(const PoolSettings& pool, const TableFindings& table) {
  std::map<std::string_view, size_t> first_of;
  for (size_t i = 0; i < pool.backends.size(); ++i) {
    const BackendSettings& second = pool.backends[i];
    const bool named = table.backend(i).is_set("name");
    if (!table.backend(i).are_valid({named ? "name" : "address"})) continue;
    const auto [found, fresh] = first_of.emplace(second.name, i);
    if (fresh) continue;
    const BackendSettings& first = pool.backends[found->second];
    const bool hidden = second.secrets.contains("name") || first.secrets.contains("name");
    const std::string name = hidden ? "(secret)" : toml_string(second.name);
    std::string message = "two backends of [" + table.path() + "] are named " + name;
    message += "; the other is on line ";
    message += std::to_string(table.backend(found->second).line());
    // A repeated server is a duplicate line. Two different servers need different names.
    const bool twice = first.address == second.address && first.database() == second.database();
    if (!twice) message += "; give each backend its own \"name\"";
    table.backend(i).error("name", message);
  }
}

void check_addresses(const PoolSettings& pool, const TableFindings& table) {
  for (size_t i = 0; i < pool.backends.size(); ++i) {
    const BackendSettings& later = pool.backends[i];
    if (!table.backend(i).are_valid({"address"})) continue;
    const auto own = std::ranges::find_if(pool.listen, [&](const Address& listening) {
      return arrives_at(later.address, listening);
    });
    if (own != pool.listen.end()) {
      table.backend(i).error(
          "address",
          "[" + table.path() + "] listens on this address itself: commands would loop forever");
    }
    const auto earlier = pool.backends.begin() + static_cast<std::ptrdiff_t>(i);
    const auto twin = std::find_if(pool.backends.begin(), earlier, [&](const auto& backend) {
      return backend.address == later.address && backend.database() == later.database() &&
             backend.name != later.name;
    });
    if (twin != earlier) {
      table.backend(i).warning(
          "address", "the same server is listed twice, under two names: it gets the keys of both");
    }
  }
}

void check_credentials(const PoolSettings& pool, const TableFindings& table, size_t index) {
  const BackendSettings& one = pool.backends[index];
  if (!table.backend(index).are_valid({"user", "password"})) return;
  if (!one.user.empty() && one.password.empty()) {
    table.backend(index).error("user", "user: needs a \"password\"");
  }
  const bool memcached = pool.protocol == Protocol::kMemcached && table.are_valid({"protocol"});
  if (memcached && one.user.empty() && !one.password.empty()) {
    table.backend(index).error("password", "password: memcached's SASL PLAIN needs a \"user\" too");
  }
}

// A memcached pool cannot enforce permissions, so it rejects rules that grant any.
void check_users(const PoolSettings& pool, const TableFindings& table) {
  if (pool.users.empty() || !table.are_valid({"protocol", "users", "password"})) return;
  const auto users = wire::parse_acl_users(pool.users);
  if (!users.ok()) return;
  if (pool.protocol != Protocol::kMemcached) {
    if (users.value()->find("default") != nullptr || !pool.password.empty()) return;
    return table.warning("users",
                         "users: user \"default\" is not listed, so clients without AUTH may read "
                         "and write every key; \"user default off\" keeps them out");
  }
  for (const wire::AclUser& user : users.value()->users) {
    if (user.commands.none() && user.keys.empty() && user.channels.empty()) continue;
    table.error("users", "users: a memcached pool has no permissions; user " +
                             toml_string(user.name) +
                             " may have only these rules: on, off, nopass, >password, #hash");
  }
}

void check_unused(const PoolSettings& pool, const TableFindings& table) {
  const PoolSettings defaults;
  if (table.are_valid({"points", "distribution"}) && pool.points != defaults.points &&
      pool.distribution != Distribution::kRing) {
    table.warning("points", "points has no effect: distribution " + toml_of(pool.distribution) +
                                " sets the number of points itself");
  }
  const bool unix_socket = std::ranges::any_of(pool.listen, &Address::is_unix);
  if (table.are_valid({"unix_mode", "listen"}) && pool.unix_mode != defaults.unix_mode &&
      !unix_socket) {
    table.warning("unix_mode", "unix_mode has no effect: this pool listens on no unix socket");
  }
}

}  // namespace

void check_pool(const PoolSettings& pool, const TableFindings& table) {
  check_pool_times(pool, table);
  check_discovery(pool, table);
  check_advertise(pool, table);
  check_database(pool, table);
  check_placement(pool, table);
  check_ejection(pool, table);
  if (table.are_valid({"backends"})) {
    check_names(pool, table);
    check_addresses(pool, table);
  }
  for (size_t i = 0; i < pool.backends.size(); ++i) check_credentials(pool, table, i);
  check_users(pool, table);
  check_unused(pool, table);
}

void check_probe_times(const PoolSettings& pool, const TableFindings& table) {
  if (!table.are_valid({"probe_timeout", "probe_interval"})) return;
  if (pool.probe_timeout <= pool.probe_interval) return;
  table.error(table.first_set("probe_timeout", "probe_interval"),
              with_value(pool, "probe_timeout", pool.probe_timeout) + " is longer than " +
                  with_value(pool, "probe_interval", pool.probe_interval));
}

void check_probe_failures(const Settings& settings, const Locations& locations,
                          Findings& findings) {
  const bool may_vote = settings.cluster.may_vote();
  // The key in [cluster], where release 0.3.0 had it, gives its value to all pools.
  const bool is_shared = may_vote && locations.is_set("cluster.probe_failures");
  for (const PoolSettings& pool : settings.pools) {
    const bool reaches_voters = may_vote || pool.probe_keys_to_apply.contains("probe_failures");
    if (!reaches_voters || pool.discovery != Discovery::kNone) continue;
    const TableFindings table(is_shared ? "cluster" : "pool." + pool.name, locations, findings);
    if (pool.probe_failures == 1 || pool.probe_failures > 100) {
      table.error(
          "probe_failures",
          "probe_failures: in a cluster, it must be 0 (never eject) or 2 to 100; with 1, one "
          "slow reply would eject a backend");
    } else if (pool.probe_failures == 0 && !is_shared && table.is_set("probe_failures")) {
      table.warning("probe_failures",
                    "probe_failures: with 0, the cluster ejects no dead server, and no replica "
                    "replaces a dead primary");
    }
    if (is_shared) return;
  }
}

void check_ring_builds(const PoolSettings& pool, const TableFindings& table) {
  if (const auto problem = ring::problem_with(pool.placement_spec(), pool.ring_nodes())) {
    table.error("backends", "[" + table.path() + "] cannot be placed: " + *problem);
  }
}

}  // namespace quorate::config
