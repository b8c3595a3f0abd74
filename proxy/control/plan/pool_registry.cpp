#include "proxy/control/plan/pool_registry.h"

#include <algorithm>
#include <utility>

#include "consensus/base/assert.h"
#include "consensus/base/limits.h"
#include "proxy/config/tls_profiles.h"

namespace quorate::control {

namespace {

using relay::Presence;

/// Returns the cluster's pool that the settings stand for, or nullptr.
const cluster::Pool* agreed_pool_of(const config::PoolSettings& pool,
                                    const cluster::ClusterMap& map) {
  const cluster::Pool* agreed = map.find_pool(pool.name);
  return agreed != nullptr && agreed->spec.protocol == pool.protocol ? agreed : nullptr;
}

bool is_same_pool(const PoolRegistry::Entry& entry, const config::PoolSettings& pool,
                  const cluster::ClusterMap& map) {
  if (entry.settings.name != pool.name || entry.settings.protocol != pool.protocol) return false;
  const cluster::Pool* agreed = agreed_pool_of(pool, map);
  const bool has_replicas = agreed != nullptr && agreed->spec.is_quorum();
  if (map.cluster && entry.serial != cluster::PoolSerial{} &&
      (entry.has_replicas || has_replicas)) {
    return agreed != nullptr && agreed->serial == entry.serial;
  }
  return entry.settings.discovery == pool.discovery &&
         entry.settings.sentinel_name == pool.sentinel_name;
}

/// Returns the settings for a pool that no file of this process has had. They have no password.
config::PoolSettings default_settings_of(const cluster::PoolSpec& spec) {
  config::PoolSettings pool = config::default_pool(spec.protocol, spec.placement.distribution);
  pool.name = spec.name;
  pool.backends.emplace_back();
  return pool;
}

/// Gives a pool that the file lacks the file's current certificates.
void renew_tls(config::PoolSettings& pool, const config::Settings& settings) {
  const auto renew = [&settings](tls::Choice& choice) {
    if (const config::TlsSettings* now = config::find_profile(settings, choice.name))
      choice = now->loaded;
  };
  renew(pool.backend_tls);
  for (config::BackendSettings& backend : pool.backends) renew(backend.address.tls);
}

void note_serial(PoolRegistry::Entry& entry, const cluster::ClusterMap& map) {
  const cluster::Pool* agreed = agreed_pool_of(entry.settings, map);
  if (agreed == nullptr) return;
  entry.serial = agreed->serial;
  entry.has_replicas = agreed->spec.is_quorum();
}

}  // namespace

std::vector<cluster::PoolId> PoolRegistry::update(const config::Settings& settings,
                                                  const cluster::ClusterMap& map) {
  std::vector<cluster::PoolId> ids;
  std::map<cluster::PoolId, Presence> staying;
  for (const config::PoolSettings& pool : settings.pools) {
    const cluster::PoolId id = ids.emplace_back(find_or_add(pool, map));
    entries_.at(id).settings = pool;
    note_serial(entries_.at(id), map);
    staying.emplace(id, Presence::kServed);
  }
  const bool owns_slots =
      settings.cluster.grouped() && settings.cluster.role == config::MemberRole::kVoter;
  for (const auto& [serial, agreed] : map.pools) {
    if (!owns_slots || !agreed.spec.is_quorum() || !agreed.is_plain_text) continue;
    const auto known =
        std::ranges::find(entries_, serial, [](const auto& entry) { return entry.second.serial; });
    const auto id = known != entries_.end() ? known->first : add(default_settings_of(agreed.spec));
    if (!id || !staying.emplace(*id, Presence::kForPeers).second) continue;
    note_serial(entries_.at(*id), map);
    renew_tls(entries_.at(*id).settings, settings);
  }
  for (auto& [id, entry] : entries_) {
    const auto stays = staying.find(id);
    set_presence(entry, stays != staying.end() ? stays->second : Presence::kLeaving);
  }
  return ids;
}

bool PoolRegistry::has_room_for(const config::Settings& settings) const {
  return ids_.in_use() + settings.pools.size() <= limits::kPools;
}

bool PoolRegistry::on_exit_finished(cluster::PoolId pool, uint64_t exit, uint32_t workers) {
  const auto entry = entries_.find(pool);
  if (entry == entries_.end() || entry->second.exit != exit) return false;
  if (++entry->second.finished_workers < workers) return false;
  entries_.erase(entry);
  gone_.push_back(pool);
  return true;
}

std::vector<cluster::PoolId> PoolRegistry::free_ids() {
  for (const cluster::PoolId id : gone_) ids_.give_back(id);
  return std::exchange(gone_, {});
}

cluster::PoolId PoolRegistry::find_or_add(const config::PoolSettings& pool,
                                          const cluster::ClusterMap& map) {
  std::optional<cluster::PoolId> found;
  for (const auto& [id, entry] : entries_) {
    if (!is_same_pool(entry, pool, map)) continue;
    if (entry.presence != Presence::kLeaving) return id;
    found = id;
  }
  if (!found) found = add(pool);
  if (found) return *found;
  // The cluster has replaced pools faster than they could leave, so this one keeps its id.
  const auto served = std::ranges::find_if(entries_, [&pool](const auto& entry) {
    return entry.second.presence == Presence::kServed && entry.second.settings.name == pool.name;
  });
  ASSERT(served != entries_.end());
  return served->first;
}

std::optional<cluster::PoolId> PoolRegistry::add(const config::PoolSettings& pool) {
  if (ids_.in_use() == limits::kPools) return std::nullopt;
  return entries_.emplace(ids_.take(), Entry{.settings = pool}).first->first;
}

void PoolRegistry::set_presence(Entry& entry, Presence presence) {
  if (entry.presence == presence) return;
  entry.presence = presence;
  entry.exit = ++last_exit_;
  entry.finished_workers = 0;
}

}  // namespace quorate::control
