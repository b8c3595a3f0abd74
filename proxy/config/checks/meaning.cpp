#include "proxy/config/checks/meaning.h"

#include <algorithm>
#include <string>
#include <vector>

#include "consensus/base/limits.h"
#include "consensus/cluster/cluster_map.h"
#include "proxy/config/address.h"
#include "proxy/config/checks/cluster_checks.h"
#include "proxy/config/checks/pool_checks.h"
#include "proxy/config/checks/replication_checks.h"
#include "proxy/config/checks/rule_checks.h"
#include "proxy/config/checks/tls_checks.h"
#include "proxy/config/checks/zone_checks.h"
#include "proxy/config/dns_names.h"
#include "proxy/config/tls_profiles.h"
#include "proxy/config/units.h"

namespace quorate::config {
namespace {

/// A listening address and the table that sets it.
struct Listener {
  const Address* address;
  std::string owner;  // "[pool.cache]"
  Place place;
};

std::vector<Listener> listeners_of(const Settings& settings, const Places& places) {
  std::vector<Listener> listeners;
  if (settings.admin.listen && places.is_sound("admin.listen")) {
    listeners.push_back({&*settings.admin.listen, "[admin]", places.of("admin.listen", "admin")});
  }
  if (settings.cluster.grouped() && settings.cluster.listen && places.is_sound("cluster.listen")) {
    listeners.push_back(
        {&*settings.cluster.listen, "[cluster]", places.of("cluster.listen", "cluster")});
  }
  for (const PoolSettings& pool : settings.pools) {
    const std::string path = "pool." + pool.name;
    for (size_t i = 0; i < pool.listen.size(); ++i) {
      const std::string element = path + ".listen." + std::to_string(i);
      if (!places.is_sound(element)) continue;
      listeners.push_back({&pool.listen[i], "[" + path + "]", places.of(element, path)});
    }
  }
  return listeners;
}

// Reports a conflict at the later of the two lines. The default admin address has no line, so the
// error then points at the other listener.
void check_listeners(const Settings& settings, const Places& places, Findings& findings) {
  std::vector<Listener> listeners = listeners_of(settings, places);
  std::stable_sort(listeners.begin(), listeners.end(), [](const Listener& a, const Listener& b) {
    return a.place.line < b.place.line;
  });
  for (size_t later = 1; later < listeners.size(); ++later) {
    for (size_t earlier = 0; earlier < later; ++earlier) {
      if (!overlap(*listeners[earlier].address, *listeners[later].address)) continue;
      const Place& first = listeners[earlier].place;
      findings.error(
          listeners[later].place,
          listeners[earlier].owner + " listens on this address too" +
              (first.line > 0 ? ", on line " + std::to_string(first.line) : ", by default"));
      break;
    }
  }
}

void check_bounds(const Settings& settings, const Places& places, Findings& findings) {
  if (settings.pools.size() > cluster::kMaxPools) {
    const std::string first_beyond = "pool." + settings.pools[cluster::kMaxPools].name;
    findings.error(places.of(first_beyond, first_beyond),
                   "more than " + std::to_string(cluster::kMaxPools) + " pools");
  }
  size_t backends = 0;
  for (const PoolSettings& pool : settings.pools) {
    backends += pool.backends.size();
    if (backends <= cluster::kMaxBackends) continue;
    const std::string table = "pool." + pool.name;
    return findings.error(
        places.of(table + ".backends", table),
        "more than " + std::to_string(cluster::kMaxBackends) + " backends in all pools");
  }
}

/// A server is emptied before it receives replicas, so no other pool may use it.
void check_shared_servers(const Settings& settings, const Places& places, Findings& findings) {
  for (const PoolSettings& pool : settings.pools) {
    if (!keeps_copies(pool.consistency)) continue;
    for (const PoolSettings& other : settings.pools) {
      if (&other == &pool || (keeps_copies(other.consistency) && &other > &pool)) continue;
      for (size_t i = 0; i < pool.backends.size(); ++i) {
        const std::string path = "pool." + pool.name + ".backends." + std::to_string(i);
        const bool is_shared = std::ranges::any_of(other.backends, [&](const BackendSettings& one) {
          return arrives_at(pool.backends[i].address, one.address);
        });
        if (!is_shared || !places.is_sound(path)) continue;
        findings.error(places.of(path + ".address", path),
                       "[pool." + other.name +
                           "] uses this server, too: a replicated pool needs its own servers" +
                           (pool.versioned() ? ", and deletes all other data on them" : ""));
      }
    }
  }
}

void check_admin(const Settings& settings, const Places& places, Findings& findings) {
  const auto& listen = settings.admin.listen;
  if (!listen || !places.is_sound("admin.listen") || is_loopback(*listen)) return;
  const TlsSettings* profile = find_profile(settings, settings.admin.tls.name);
  if (profile != nullptr && profile->clients == tls::Clients::kRequired) return;
  findings.warning(
      places.of("admin.listen", "admin"),
      "the admin address has no password: anyone who can connect to it sees the pools");
}

void check_memory(const Settings& settings, const Places& places, Findings& findings) {
  const uint64_t needed = uint64_t{settings.workers} * limits::kMemoryPerWorker;
  if (settings.max_memory == 0 || settings.max_memory >= needed) return;
  findings.warning(places.of("max_memory", "workers"),
                   "max_memory may be exceeded: " + std::to_string(settings.workers) +
                       " workers need at least " + size_text(needed));
}

}  // namespace

void check_meaning(const Settings& settings, const Places& places, Findings& findings) {
  const bool is_alone = !settings.cluster.grouped() && places.is_sound("cluster.member");
  for (const PoolSettings& pool : settings.pools) {
    const TableFindings table("pool." + pool.name, places, findings);
    check_rules(settings, pool, table);
    check_pool(pool, table);
    check_replication(pool, table, is_alone);
    check_dns_names(pool, table);
    if (!findings.has_errors()) check_zones(pool, table);
    if (!findings.has_errors()) check_ring_builds(pool, table);
  }
  check_bounds(settings, places, findings);
  check_listeners(settings, places, findings);
  check_shared_servers(settings, places, findings);
  check_admin(settings, places, findings);
  check_memory(settings, places, findings);
  check_tls(settings, places, findings);
  check_cluster(settings, TableFindings("cluster", places, findings));
}

}  // namespace quorate::config
