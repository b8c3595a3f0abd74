#include "proxy/control/plan/io/topology.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "proxy/control/plan/seed.h"

namespace quorate::control {

namespace {

/// Returns true if two entries of ClusterMap::pools differ only in numbers that no plan has.
constexpr auto kGiveTheSamePlan = [](const auto& old_entry, const auto& new_entry) {
  const cluster::Pool& old = old_entry.second;
  if (old == new_entry.second) return true;
  if (old.epoch != new_entry.second.epoch || old.spec.is_quorum()) return false;
  cluster::Pool pool = new_entry.second;
  pool.orphans = old.orphans;
  // The end of an observer's session changes these two.
  for (size_t i = 0; i < std::min(pool.shards.size(), old.shards.size()); ++i)
    pool.shards[i].writers_known_since = old.shards[i].writers_known_since;
  for (size_t i = 0; i < std::min(pool.losses.records.size(), old.losses.records.size()); ++i)
    pool.losses.records[i].proof.knows_writers = old.losses.records[i].proof.knows_writers;
  if (pool.migration && old.migration) pool.migration->progress = old.migration->progress;
  return pool == old;
};

std::vector<cluster::Session> without_observers(const cluster::ClusterMap& map) {
  std::vector<cluster::Session> sessions;
  for (const auto& [id, session] : map.sessions) {
    if (session.member != cluster::MemberId{} || session.coordinator) sessions.push_back(session);
  }
  return sessions;
}

}  // namespace

bool Topology::set_map(std::shared_ptr<const cluster::ClusterMap> next) {
  const auto before = std::exchange(map_, std::move(next));
  const auto is_the_same = [this](const auto& old_entry, const auto& new_entry) {
    const cluster::Backend& backend = new_entry.second;
    if (old_entry.second == backend) return true;
    cluster::Backend without_id = backend;
    without_id.unmarked_data = old_entry.second.unmarked_data;  // no plan has it
    if (old_entry.second == without_id) return true;
    without_id.run_id.clear();
    if (old_entry.second != without_id || has_copies(map_->pools.at(backend.pool))) return false;
    is_plan_behind_ = true;
    return true;
  };
  // Members matter only for their advertised addresses, and sessions only as owners of slots.
  const bool lists_proxies =
      plan_ != nullptr && std::ranges::any_of(plan_->pools, [](const auto& pool) {
        return pool != nullptr && pool->cluster_nodes;
      });
  return !std::ranges::equal(before->pools, map_->pools, kGiveTheSamePlan) ||
         !std::ranges::equal(before->backends, map_->backends, is_the_same) ||
         before->cluster_version != map_->cluster_version || before->cluster != map_->cluster ||
         (has_replicas() && without_observers(*before) != without_observers(*map_)) ||
         (lists_proxies && before->members != map_->members);
}

bool Topology::renew_canary_pass(base::WallTime now) {
  return canary_pass_.update(running_drill(*map_), map_->drill_ending == kDrillFinished, now);
}

void Topology::build_plan(const config::Settings& settings,
                          const std::map<std::string, FoundServers>& found,
                          cluster::SessionId session) {
  plan_ = builder_.build(settings, *map_, found, session, canary_pass_.plan(), proxies_);
  is_plan_behind_ = false;
  ids_.clear();
  for (const auto& backend : plan_->backends) {
    if (backend != nullptr) ids_.try_emplace(backend->serial, backend->id);
  }
}

std::set<std::string> Topology::started_pools() const {
  std::set<std::string> names;
  for (const auto& [serial, pool] : map_->pools) names.insert(pool.spec.name);
  return names;
}

bool Topology::refuse_released_pools(const config::Settings& settings,
                                     const cluster::ClusterMap& next) {
  const size_t before = refused_pools_.size();
  for (const config::PoolSettings& pool : settings.pools) {
    const cluster::Pool* agreed = map_->find_pool(pool.name);
    if (settings.cluster.grouped() && has_seed(pool) && agreed != nullptr &&
        agreed->is_released() && next.find_pool(pool.name) == nullptr) {
      refused_pools_[pool.name] = "it was released and removed; change this file, and reload";
    }
  }
  return refused_pools_.size() != before;
}

bool Topology::has_replicas() const {
  return std::ranges::any_of(map_->pools,
                             [](const auto& entry) { return entry.second.spec.is_quorum(); });
}

const relay::BackendPlan* Topology::find_backend(cluster::BackendId id) const {
  return id < plan_->backends.size() ? plan_->backends[id].get() : nullptr;
}

std::optional<cluster::BackendId> Topology::backend_of(cluster::BackendSerial serial) const {
  const auto found = ids_.find(serial);
  return found != ids_.end() ? std::optional(found->second) : std::nullopt;
}

std::string Topology::label_of(cluster::BackendId id) const {
  const relay::BackendPlan* backend = find_backend(id);
  return backend != nullptr ? backend->label : "?";
}

std::string Topology::pool_of(cluster::BackendId id) const {
  const relay::BackendPlan* backend = find_backend(id);
  return backend != nullptr ? plan_->pools[backend->pool]->name : "?";
}

member::MemberStatus Topology::member_status(const member::Membership& membership) const {
  member::MemberStatus result = membership.member_status();
  result.applied = std::max(result.applied, map_->index);
  return result;
}

}  // namespace quorate::control
