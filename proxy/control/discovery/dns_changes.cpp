#include "proxy/control/discovery/dns_changes.h"

#include <algorithm>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "proxy/config/dns_names.h"
#include "proxy/control/plan/seed.h"

namespace quorate::control {

namespace {

const NameHistory& history_of(const NameHistories& names, const config::BackendSettings& entry) {
  static const NameHistory kUntried;
  const auto found = names.find(entry.address.host);
  return found != names.end() ? found->second : kUntried;
}

/// REQUIRES: `entry` is the origin of `backend`.
std::string ip_of(const config::BackendSettings& entry, const cluster::Backend& backend) {
  return backend.spec.name.substr(entry.name.size() + 1);
}

/// Returns the IP addresses that the map has for `entry`.
std::set<std::string> agreed_ips(const config::PoolSettings& pool,
                                 const config::BackendSettings& entry,
                                 const cluster::ClusterMap& map) {
  std::set<std::string> ips;
  for (const auto& [serial, backend] : map.backends) {
    if (backend.state != cluster::BackendState::kRemoved &&
        map.pools.at(backend.pool).spec.name == pool.name &&
        config::origin_of(pool, backend.spec.name) == &entry) {
      ips.insert(ip_of(entry, backend));
    }
  }
  return ips;
}

bool has_left_dns(const config::PoolSettings& pool, const NameHistories& names,
                  const cluster::Backend& backend) {
  if (const auto* entry = config::origin_of(pool, backend.spec.name)) {
    return backend.state == cluster::BackendState::kRemoved ||
           history_of(names, *entry).is_gone(ip_of(*entry, backend));
  }
  // The name itself was the backend while the pool had resolve = "one".
  const auto entry =
      std::ranges::find(pool.backends, backend.spec.name, &config::BackendSettings::name);
  return entry != pool.backends.end() && config::is_expanded(pool, *entry) &&
         !history_of(names, *entry).addresses().empty();
}

/// Returns the entry of `backend` if none of the addresses that DNS now gives is up, else nullptr.
/// REQUIRES: has_left_dns().
const config::BackendSettings* entry_without_successor(const config::PoolSettings& pool,
                                                       const NameHistories& names,
                                                       const cluster::ClusterMap& map,
                                                       const cluster::Backend& backend) {
  const config::BackendSettings* entry = config::origin_of(pool, backend.spec.name);
  if (entry == nullptr) {
    entry = &*std::ranges::find(pool.backends, backend.spec.name, &config::BackendSettings::name);
  }
  for (const std::string& ip : history_of(names, *entry).addresses()) {
    const auto* other = map.find_backend(backend.pool, config::backend_at(*entry, ip).name);
    if (other != nullptr && other->state == cluster::BackendState::kUp) return nullptr;
  }
  return entry;
}

/// Returns the additions first, so that a pool is never without backends. Sets `problem` if a
/// backend stays against DNS.
std::vector<cluster::Change> due_dns_changes(const config::PoolSettings& pool,
                                             const NameHistories& names,
                                             const cluster::ClusterMap& map,
                                             cluster::PoolSerial agreed, std::string& problem) {
  std::vector<cluster::Change> changes;
  for (const config::BackendSettings& entry : pool.backends) {
    if (!config::is_expanded(pool, entry)) continue;
    const std::set<std::string> known = agreed_ips(pool, entry, map);
    for (const std::string& ip : history_of(names, entry).addresses()) {
      if (known.contains(ip)) continue;
      changes.emplace_back(cluster::AddBackend{agreed, spec_of(config::backend_at(entry, ip))});
    }
  }
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool != agreed || !has_left_dns(pool, names, backend)) continue;
    if (backend.state != cluster::BackendState::kUp) {
      changes.emplace_back(cluster::RemoveBackend{serial});
    } else if (const auto* entry = entry_without_successor(pool, names, map, backend)) {
      problem = "no address of " + entry->address.host + " is up, so its former addresses stay";
    } else {
      changes.emplace_back(cluster::DrainBackend{serial, false});
    }
  }
  return changes;
}

const config::PoolSettings* pool_that_resolves(const config::Settings& settings,
                                               const std::string& name) {
  const config::PoolSettings* pool = settings.find_pool(name);
  return pool != nullptr && pool->resolve == config::Resolve::kAll ? pool : nullptr;
}

}  // namespace

std::optional<cluster::DefinePool> resolved_pool(const config::PoolSettings& pool,
                                                 const config::ClusterSettings& cluster,
                                                 const NameHistories& names,
                                                 const cluster::ClusterMap& map) {
  cluster::DefinePool definition = seed_of(pool, cluster);
  for (const config::BackendSettings& entry : pool.backends) {
    if (!config::is_expanded(pool, entry)) continue;
    const NameHistory& history = history_of(names, entry);
    if (!history.was_tried()) return std::nullopt;
    std::set<std::string> ips = history.addresses();
    ips.merge(agreed_ips(pool, entry, map));
    for (const std::string& ip : ips) {
      definition.backends.push_back(spec_of(config::backend_at(entry, ip)));
    }
  }
  if (std::ranges::all_of(definition.backends, &cluster::BackendSpec::spare)) return std::nullopt;
  return definition;
}

DnsStep next_dns_step(const config::PoolSettings& pool, const config::ClusterSettings& cluster,
                      const NameHistories& names, const cluster::ClusterMap& map) {
  DnsStep step;
  for (const config::BackendSettings& entry : pool.backends) {
    const auto& problem = history_of(names, entry).problem();
    if (config::is_expanded(pool, entry) && problem) {
      step.problem = entry.address.host + " " + *problem;
    }
  }
  std::vector<cluster::Change> changes;
  const cluster::Pool* agreed = map.find_pool(pool.name);
  if (agreed == nullptr) {
    auto definition = resolved_pool(pool, cluster, names, map);
    if (definition && map.cluster) changes.emplace_back(std::move(*definition));
  } else if (agreed->spec.is_quorum() || !agreed->shards.empty()) {
    step.problem = "the cluster keeps copies in this pool, so resolve = \"all\" has no effect";
  } else {
    changes = due_dns_changes(pool, names, map, agreed->serial, step.problem);
  }
  // Trying a change copies the pool, so a step tries only a few.
  constexpr size_t kMaxTries = 8;
  if (changes.size() > kMaxTries) changes.resize(kMaxTries);
  for (cluster::Change& change : changes) {
    const auto refusal = cluster::refusal_for(map, change);
    if (!refusal) {
      step.change = std::move(change);
      break;
    }
    if (step.problem.empty()) step.problem = "a change in DNS must wait: " + refusal->text;
  }
  return step;
}

std::optional<std::string> dns_refusal(const config::Settings& settings, const NameHistories& names,
                                       const cluster::ClusterMap& map,
                                       const cluster::Change& change) {
  const auto refused = [](const std::string& pool, const char* what) {
    return "pool " + pool + " takes its backends from DNS (resolve = \"all\"), so " + what;
  };
  constexpr const char* kNoCopies = "it cannot keep copies";
  if (const auto* defined = std::get_if<cluster::DefinePool>(&change)) {
    const cluster::PoolSpec& spec = defined->spec;
    if (pool_that_resolves(settings, spec.name) == nullptr) return std::nullopt;
    if (keeps_copies(spec.consistency)) return refused(spec.name, kNoCopies);
    const cluster::Pool* agreed = map.find_pool(spec.name);
    if (agreed != nullptr && agreed->spec.placement != spec.placement) {
      return refused(spec.name, "a backend cannot be added in steps");
    }
  } else if (const auto* added = std::get_if<cluster::AddBackend>(&change)) {
    const std::string& name = map.pools.at(added->pool).spec.name;
    if (!added->spec.shard.empty() && pool_that_resolves(settings, name) != nullptr) {
      return refused(name, kNoCopies);
    }
  } else if (const auto* removed = std::get_if<cluster::RemoveBackend>(&change)) {
    const auto backend = map.backends.find(removed->backend);
    if (backend == map.backends.end()) return std::nullopt;
    const auto* pool = pool_that_resolves(settings, map.pools.at(backend->second.pool).spec.name);
    const auto* entry =
        pool != nullptr ? config::origin_of(*pool, backend->second.spec.name) : nullptr;
    if (entry != nullptr &&
        history_of(names, *entry).addresses().contains(ip_of(*entry, backend->second))) {
      return refused(pool->name, "this backend would come back; drain it, or take it out of DNS");
    }
  }
  return std::nullopt;
}

}  // namespace quorate::control
