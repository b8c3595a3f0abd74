#include "proxy/member/standalone.h"

#include <algorithm>
#include <utility>

#include "proxy/version.h"

namespace quorate::member {

namespace {

bool same(const cluster::DefinePool& a, const cluster::DefinePool& b) {
  return a.spec == b.spec && a.backends == b.backends;
}

/// A pool that the file has changed is made anew, so the map does not notice its other ring.
void inherit_orphans(const cluster::ClusterMap& before, const std::string& name,
                     cluster::ClusterMap& map) {
  const cluster::Pool* old = before.find_pool(name);
  const cluster::Pool* pool = map.find_pool(name);
  if (old == nullptr || pool == nullptr) return;
  const auto addresses_of = [](const cluster::ClusterMap& in, const cluster::Pool& of) {
    std::vector<std::string> addresses;
    for (const cluster::BackendView& one : view_of(in, of).nodes)
      addresses.push_back(in.backends.at(one.server).spec.address);
    return addresses;
  };
  if (old->orphans.since != 0 || ring_of(before, *old) != ring_of(map, *pool) ||
      addresses_of(before, *old) != addresses_of(map, *pool)) {
    map.pools.at(pool->serial).orphans = {.since = pool->epoch};
  }
}

}  // namespace

Standalone::Standalone(cluster::Nonce cluster, Upcalls upcalls)
    : upcalls_(std::move(upcalls)), published_(std::make_shared<const cluster::ClusterMap>()) {
  decide(cluster::FoundCluster{cluster});
  decide(cluster::RaiseVersion{cluster::kNewestClusterVersion});
  publish();
}

void Standalone::define(const std::vector<cluster::DefinePool>& seeds) {
  const auto unchanged = [](const std::vector<cluster::DefinePool>& list,
                            const cluster::DefinePool& seed) {
    return std::ranges::any_of(list, [&](const auto& other) { return same(seed, other); });
  };
  const cluster::ClusterMap before = map_;
  for (const cluster::DefinePool& old : seeds_) {
    if (unchanged(seeds, old)) continue;
    const cluster::Pool* pool = map_.find_pool(old.spec.name);
    if (pool != nullptr) decide(cluster::RemovePool{pool->serial});
  }
  for (const cluster::DefinePool& seed : seeds) {
    if (unchanged(seeds_, seed)) continue;
    // The Resolver may have defined a pool of this name, which it can only change in place.
    const cluster::Pool* other = map_.find_pool(seed.spec.name);
    if (other != nullptr && other->spec.protocol != seed.spec.protocol) {
      decide(cluster::RemovePool{other->serial});
    }
    decide(seed);
    inherit_orphans(before, seed.spec.name, map_);
  }
  seeds_ = seeds;
  publish();
}

void Standalone::resume(cluster::ClusterMap map, std::vector<cluster::DefinePool> seeds) {
  map_ = std::move(map);
  seeds_ = std::move(seeds);
  if (map_.cluster_version < cluster::kNewestClusterVersion)
    decide(cluster::RaiseVersion{cluster::kNewestClusterVersion});
}

void Standalone::suspect_orphans(const std::string& pool) {
  const cluster::Pool* found = map_.find_pool(pool);
  if (found == nullptr) return;
  map_.pools.at(found->serial).orphans = {.since = found->epoch};
  publish();
}

group::Outcome Standalone::decide(const cluster::Change& change) {
  const auto applied = cluster::apply(map_, map_.index + 1, change);
  if (!applied) {
    return group::Refused{group::Refused::Reason::kInvalid, applied.error().text};
  }
  return group::Done{map_.index, applied.value().id, applied.value().epoch};
}

void Standalone::publish() {
  published_ = std::make_shared<const cluster::ClusterMap>(map_);
  if (upcalls_.on_map) upcalls_.on_map(published_);
}

void Standalone::request(group::Request request, Answer answer) {
  const auto* change = std::get_if<cluster::Change>(&request);
  if (change == nullptr) {
    return answer(
        group::Refused{group::Refused::Reason::kInvalid,
                       "this proxy is not in a cluster: its configuration has no [cluster]"});
  }
  const group::Outcome outcome = decide(*change);
  if (std::holds_alternative<group::Done>(outcome)) publish();
  answer(outcome);
}

void Standalone::request_all(const std::vector<cluster::Change>& changes) {
  for (const cluster::Change& change : changes) decide(change);
  publish();
}

void Standalone::list_members(std::function<void(MemberTable)> answer) {
  answer({.term = 0,
          .rows = {{"-", 0, "-", "alone", map_.index, uint64_t{0}, 0.0, kVersion,
                    map_.cluster_version}},
          .cluster_version = map_.cluster_version});
}

MemberStatus Standalone::member_status() const {
  MemberStatus member_status;
  member_status.role = Role::kAlone;
  member_status.applied = map_.index;
  member_status.has_leader = true;
  member_status.leads = true;
  return member_status;
}

}  // namespace quorate::member
