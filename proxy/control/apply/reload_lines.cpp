#include "proxy/control/apply/reload_lines.h"

#include <algorithm>
#include <array>
#include <set>

#include "proxy/config/diff.h"
#include "proxy/control/apply/drift.h"

namespace quorate::control {

namespace {

constexpr std::array kAgreedPoolKeys{"consistency",  "replicas", "bounded_loss",  "hash",
                                     "distribution", "points",   "hash_tag",      "on_eject",
                                     "min_up",       "rule",     "readmit_after", "backends"};
constexpr std::array kAgreedBackendKeys{"address", "name",  "weight",        "zone",
                                        "spare",   "shard", "replicate_from"};

/// Returns "backends" for "backends[a].weight".
std::string_view table_key(std::string_view key) { return key.substr(0, key.find('[')); }

/// Returns true if the cluster keeps this key of a pool's table.
bool is_agreed_key(std::string_view key) {
  if (table_key(key) == key) return std::ranges::count(kAgreedPoolKeys, key) != 0;
  return std::ranges::count(kAgreedBackendKeys, key.substr(key.rfind('.') + 1)) != 0;
}

std::string line_in_cluster(const config::Change& change, const cluster::ClusterMap& map,
                            const std::vector<Difference>& drift) {
  if (change.reload == config::Reload::kRestart) return config::render(change);
  std::string_view pool;
  std::string_view key = change.path;
  if (key.starts_with("pool.") && key.find('.', 5) != std::string_view::npos) {
    pool = key.substr(5, key.find('.', 5) - 5);
    key.remove_prefix(5 + pool.size() + 1);
    if (!is_agreed_key(key)) return config::render(change);
    if (map.find_pool(pool) == nullptr) return change.text();
  } else if (change.reload != config::Reload::kAgreed) {
    return config::render(change);
  }
  const bool differs = std::ranges::any_of(drift, [&](const Difference& one) {
    return (pool.empty() || one.pool == pool) && table_key(one.key) == table_key(key);
  });
  return change.text() + std::string(differs ? kLeftToApply : "  (the cluster has this already)");
}

}  // namespace

std::vector<std::string> reload_lines(const config::Settings& running,
                                      const config::Settings& wanted,
                                      const cluster::ClusterMap& map) {
  const bool is_grouped = running.cluster.grouped();
  const std::vector<Difference> drift = drift_of(wanted, map);
  std::vector<std::string> lines;
  for (const config::Change& change : config::diff(running, wanted))
    lines.push_back(is_grouped ? line_in_cluster(change, map, drift) : config::render(change));
  return lines;
}

void keep_leaving_backends(const config::Settings& running, const cluster::ClusterMap& map,
                           config::Settings& next) {
  if (!running.cluster.grouped()) return;
  for (config::PoolSettings& pool : next.pools) {
    const auto old = std::ranges::find(running.pools, pool.name, &config::PoolSettings::name);
    const cluster::Pool* agreed = map.find_pool(pool.name);
    if (old == running.pools.end() || agreed == nullptr) continue;
    std::set<std::string> leaving;
    for (const auto& [serial, backend] : map.backends) {
      if (backend.pool == agreed->serial && backend.state != cluster::BackendState::kRemoved)
        leaving.insert(backend.spec.address);
    }
    for (const config::BackendSettings& entry : pool.backends) leaving.erase(entry.address.text());
    for (const auto* entries : {&old->backends, &old->leaving_backends}) {
      for (const config::BackendSettings& entry : *entries) {
        if (leaving.contains(entry.address.text())) pool.leaving_backends.push_back(entry);
      }
    }
  }
}

}  // namespace quorate::control
