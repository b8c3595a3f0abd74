#include "proxy/config/checks/cross_checks.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/acl.h"
#include "consensus/base/limits.h"
#include "consensus/cluster/cluster_map.h"
#include "proxy/config/address.h"
#include "proxy/config/checks/table_checks.h"
#include "proxy/config/checks/table_findings.h"
#include "proxy/config/dns_names.h"
#include "proxy/config/host_pattern.h"
#include "proxy/config/settings.h"
#include "proxy/config/tls_profiles.h"
#include "proxy/config/units.h"

namespace quorate::config {
namespace {

// Warns of pools whose zones cannot keep the copies of a key apart.

using ZoneSizes = std::map<std::string_view, uint32_t>;

void check_zones_of_replicas(const PoolSettings& pool, const TableFindings& table,
                             const ZoneSizes& zones) {
  // The ring spreads the replicas of a key as evenly as the zones allow.
  uint32_t harmless = 0;
  for (const auto& [zone, servers] : zones) harmless += std::min(servers, (pool.replicas - 1) / 2);
  if (harmless >= pool.replicas || pool.backends.size() < pool.replicas) return;
  const bool is_even = pool.replicas % 2 == 0;
  table.warning("backends",
                "backends: with these " + std::to_string(zones.size()) + " zones, one zone holds " +
                    (is_even ? "half" : "a majority") + " of the " + std::to_string(pool.replicas) +
                    " replicas of a key, so the loss of that zone stops the key; spread the "
                    "backends evenly over " +
                    (is_even ? "4" : "3") + " or more zones");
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

/// A pool within one zone gets no warning: nobody expects it to survive that zone.
void check_zones(const PoolSettings& pool, const TableFindings& table) {
  if (!table.are_valid({"backends", "consistency", "replicas"})) return;
  ZoneSizes zones;
  for (const BackendSettings& backend : pool.backends) ++zones[backend.zone];
  if (zones.size() < 2) return;
  if (pool.is_quorum()) check_zones_of_replicas(pool, table, zones);
  if (has_shard_replicas(pool.consistency)) check_zones_of_shards(pool, table);
}

/// A listening address and the table that sets it.
struct Listener {
  const Address* address;
  std::string owner;  // "[pool.cache]"
  Location location;
};

std::vector<Listener> listeners_of(const Settings& settings, const Locations& locations) {
  std::vector<Listener> listeners;
  if (settings.admin.listen && locations.is_valid("admin.listen")) {
    listeners.push_back(
        {&*settings.admin.listen, "[admin]", locations.of("admin.listen", "admin")});
  }
  if (settings.cluster.grouped() && settings.cluster.listen &&
      locations.is_valid("cluster.listen")) {
    listeners.push_back(
        {&*settings.cluster.listen, "[cluster]", locations.of("cluster.listen", "cluster")});
  }
  for (const PoolSettings& pool : settings.pools) {
    const std::string path = "pool." + pool.name;
    const auto add = [&](const std::vector<Address>& addresses, const std::string& list) {
      for (size_t i = 0; i < addresses.size(); ++i) {
        const std::string element = list + "." + std::to_string(i);
        if (!locations.is_valid(element)) continue;
        listeners.push_back({&addresses[i], "[" + path + "]", locations.of(element, path)});
      }
    };
    add(pool.listen, path + ".listen");
    add(pool.sentinel_listen, path + ".sentinel_listen");
  }
  return listeners;
}

// Reports a conflict at the later of the two lines. The default admin address has no line, so the
// error then points at the other listener.
void check_listeners(const Settings& settings, const Locations& locations, Findings& findings) {
  std::vector<Listener> listeners = listeners_of(settings, locations);
  std::stable_sort(listeners.begin(), listeners.end(), [](const Listener& a, const Listener& b) {
    return a.location.line < b.location.line;
  });
  for (size_t later = 1; later < listeners.size(); ++later) {
    for (size_t earlier = 0; earlier < later; ++earlier) {
      if (!overlap(*listeners[earlier].address, *listeners[later].address)) continue;
      const Location& first = listeners[earlier].location;
      findings.error(
          listeners[later].location,
          listeners[earlier].owner + " listens on this address too" +
              (first.line > 0 ? ", on line " + std::to_string(first.line) : ", by default"));
      break;
    }
  }
}

void check_bounds(const Settings& settings, const Locations& locations, Findings& findings) {
  if (settings.pools.size() > cluster::kMaxPools) {
    const std::string first_beyond = "pool." + settings.pools[cluster::kMaxPools].name;
    findings.error(locations.of(first_beyond, first_beyond),
                   "more than " + std::to_string(cluster::kMaxPools) + " pools");
  }
  size_t backends = 0;
  for (const PoolSettings& pool : settings.pools) {
    backends += pool.backends.size();
    if (backends <= cluster::kMaxBackends) continue;
    const std::string table = "pool." + pool.name;
    return findings.error(
        locations.of(table + ".backends", table),
        "more than " + std::to_string(cluster::kMaxBackends) + " backends in all pools");
  }
}

/// A server is emptied before it receives replicas, so no other pool may use it.
void check_shared_servers(const Settings& settings, const Locations& locations,
                          Findings& findings) {
  for (const PoolSettings& pool : settings.pools) {
    if (!keeps_copies(pool.consistency)) continue;
    for (const PoolSettings& other : settings.pools) {
      if (&other == &pool || (keeps_copies(other.consistency) && &other > &pool)) continue;
      for (size_t i = 0; i < pool.backends.size(); ++i) {
        const std::string path = "pool." + pool.name + ".backends." + std::to_string(i);
        const bool is_shared = std::ranges::any_of(other.backends, [&](const BackendSettings& one) {
          return arrives_at(pool.backends[i].address, one.address);
        });
        if (!is_shared || !locations.is_valid(path)) continue;
        findings.error(locations.of(path + ".address", path),
                       "[pool." + other.name + "] uses this server, too: " +
                           (pool.is_quorum() ? "a quorum pool needs its own servers, and deletes "
                                               "all other data on them"
                                             : "a pool with replicas needs its own servers"));
      }
    }
  }
}

void check_nearest_reads(const Settings& settings, const PoolSettings& pool,
                         const TableFindings& table) {
  if (pool.reads != Reads::kNearest) return;
  const std::string& zone = settings.cluster.zone;
  if (!pool.has_shards()) {
    table.error("reads",
                R"(reads: "nearest" needs replicas with zones: consistency "async" or "all")");
  } else if (zone.empty()) {
    table.error("reads", R"(reads: "nearest" needs the "zone" of this proxy in [cluster])");
  } else if (!std::ranges::contains(pool.backends, zone, &BackendSettings::zone)) {
    table.warning(
        "reads",
        "reads: no backend is in the zone of this proxy, so the primaries serve its reads");
  }
}

void check_sentinel_port(const PoolSettings& pool, const TableFindings& table) {
  const auto is_exposed = [](const Address& one) { return !one.tls && !is_loopback(one); };
  const auto has_tls = [](const Address& one) { return static_cast<bool>(one.tls); };
  if (std::ranges::any_of(pool.sentinel_listen, &Address::is_unix)) {
    table.error("sentinel_listen", "sentinel_listen: needs TCP addresses, not a unix socket");
  } else if (std::ranges::all_of(pool.listen, &Address::is_unix)) {
    table.error("sentinel_listen", R"(sentinel_listen: needs a TCP address in "listen")");
  } else if (std::ranges::any_of(pool.listen, has_tls) &&
             std::ranges::any_of(pool.sentinel_listen, is_exposed)) {
    table.warning("sentinel_listen",
                  R"(sentinel_listen: has no TLS, unlike "listen"; some clients send their )"
                  "password to this port, too");
  }
}

void check_sentinel_emulation(const Settings& settings, const PoolSettings& pool,
                              const TableFindings& table) {
  if (!pool.answers_as_sentinel()) return;
  if (pool.emulate_sentinel) {
    table.warning(
        "emulate_sentinel",
        "emulate_sentinel is deprecated, because some clients fail with it: set "
        "sentinel_listen, give that port to the Sentinel clients, and then delete this line");
  }
  if (pool.has_sentinel_port()) {
    check_sentinel_port(pool, table);
  } else if (!pool.listen.empty() && std::ranges::all_of(pool.listen, &Address::is_unix)) {
    table.error("emulate_sentinel", R"(emulate_sentinel: needs a TCP address in "listen")");
  }
  if (pool.master_name().contains(' ')) {
    table.error("sentinel_name", "sentinel_name: must not contain a space");
  }
  for (const PoolSettings& other : settings.pools) {
    if (&other >= &pool || !other.answers_as_sentinel() ||
        other.master_name() != pool.master_name())
      continue;
    table.error(table.first_set("sentinel_name",
                                pool.emulate_sentinel ? "emulate_sentinel" : "sentinel_listen"),
                "sentinel_name: [pool." + other.name + "] has this name, too");
  }
}

void check_admin(const Settings& settings, const Locations& locations, Findings& findings) {
  const auto& listen = settings.admin.listen;
  if (!listen || !locations.is_valid("admin.listen") || is_loopback(*listen)) return;
  if (requires_certificate(settings, settings.admin.tls)) return;
  findings.warning(locations.of("admin.listen", "admin"), kAdminIsOpen);
}

/// A name or a token that two operators share would have two roles.
void check_operators(const AdminSettings& admin, const Locations& locations, Findings& findings) {
  std::set<std::string> names(admin.operators.begin(), admin.operators.end());
  std::map<std::string, size_t> owners;  // by token
  for (size_t i = 0; i < admin.operators_with_roles.size(); ++i) {
    const OperatorSettings& one = admin.operators_with_roles[i];
    const TableFindings table("admin.operator." + std::to_string(i), locations, findings);
    if (!table.are_valid({"name", "token"})) continue;
    if (!names.insert(one.name).second) table.error("name", "name: another operator has this name");
    for (const std::string& token : tokens_in(one.token)) {
      if (owners.emplace(token, i).first->second != i)
        table.error("token", "token: another operator has this token");
    }
  }
}

/// Returns what the pool lacks if a client can use it without a password, or else "".
std::string advice_on_login(const PoolSettings& pool) {
  const bool is_redis = pool.protocol == Protocol::kRedis;
  const auto users = wire::parse_acl_users(pool.users);
  if (pool.users.empty() || !users.ok()) {
    if (!is_redis) return "set \"users\"";
    return pool.password.empty() ? "set \"password\" or \"users\"" : "";
  }
  if (is_redis && pool.password.empty() && users.value()->find("default") == nullptr)
    return "give the user \"default\" a password";
  for (const wire::AclUser& user : users.value()->users) {
    if (!user.accepts("")) continue;
    return user.name == "default" ? "give the user \"default\" a password"
                                  : "give each user a password that is not empty";
  }
  return {};
}

void check_open_listeners(const Settings& settings, const PoolSettings& pool,
                          const TableFindings& table) {
  if (!table.are_valid({"protocol", "listen", "password", "users"})) return;
  const std::string advice = advice_on_login(pool);
  if (advice.empty()) return;
  const auto is_open = [&settings](const Address& address) {
    return !is_loopback(address) && !requires_certificate(settings, address.tls);
  };
  if (std::ranges::none_of(pool.listen, is_open)) return;
  table.warning("listen",
                "listen: this pool needs no password, so anyone who can connect to it "
                "from another host may read and write; " +
                    advice);
}

void check_load_balancers(const PoolSettings& pool, const TableFindings& table) {
  if (std::ranges::none_of(pool.proxy_protocol_from, is_wider_than_private)) return;
  table.warning("proxy_protocol_from",
                "proxy_protocol_from: each host of such a wide network can claim any address, and "
                "so evade the limit on wrong passwords; list only the load balancers");
}

void check_memory(const Settings& settings, const Locations& locations, Findings& findings) {
  const uint64_t needed = uint64_t{settings.workers} * limits::kMemoryPerWorker;
  if (settings.max_memory == 0 || settings.max_memory >= needed) return;
  findings.warning(locations.of("max_memory", "workers"),
                   "max_memory may be exceeded: " + std::to_string(settings.workers) +
                       " workers need at least " + size_text(needed));
}

}  // namespace

void run_cross_checks(const Settings& settings, Scope scope, const Locations& locations,
                      Findings& findings) {
  const bool is_alone =
      scope == Scope::kProxy && !settings.cluster.grouped() && locations.is_valid("cluster.member");
  check_probe_failures(settings, locations, findings);
  check_operators(settings.admin, locations, findings);
  for (const PoolSettings& pool : settings.pools) {
    const TableFindings table("pool." + pool.name, locations, findings);
    check_rules(settings, scope, pool, table);
    check_pool(pool, table);
    if (is_alone) check_probe_times(pool, table);
    check_consistency(pool, scope, table, is_alone);
    check_policies(settings, scope, pool, table);
    check_dns_names(pool, table);
    if (!findings.has_errors() && scope == Scope::kProxy)
      check_nearest_reads(settings, pool, table);
    if (!findings.has_errors()) check_sentinel_emulation(settings, pool, table);
    if (!findings.has_errors()) check_zones(pool, table);
    if (!findings.has_errors()) check_ring_builds(pool, table);
  }
  check_bounds(settings, locations, findings);
  check_listeners(settings, locations, findings);
  for (const PoolSettings& pool : settings.pools) {
    if (findings.has_errors()) break;
    const TableFindings table("pool." + pool.name, locations, findings);
    check_open_listeners(settings, pool, table);
    check_load_balancers(pool, table);
  }
  check_shared_servers(settings, locations, findings);
  check_admin(settings, locations, findings);
  check_memory(settings, locations, findings);
  check_tls(settings, locations, findings);
  check_cluster(settings, TableFindings("cluster", locations, findings));
  check_credentials(settings, locations, findings);
}

}  // namespace quorate::config
