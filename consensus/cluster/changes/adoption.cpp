#include "consensus/cluster/changes/adoption.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "consensus/cluster/changes/change_steps.h"
#include "consensus/ring/hash.h"

namespace quorate::cluster {
namespace {

/// A mark is up to a second old, so the lost cluster may have used higher configurations.
constexpr uint32_t kConfigurationMargin = 100'000;

const Origin& found_at(const Backend& backend) { return backend.join_refusal.foreign.origin; }

/// Returns a hash of where each key lies, or 0 while a slot moves or lacks a member.
uint64_t layout_of(const ClusterMap& map, const Pool& pool) {
  std::vector<uint64_t> of_sets;
  for (const SlotReplicas& replica_set : pool.replica_sets) {
    uint64_t sum = 0;
    for (const SlotReplicas::Place& place : replica_set.all()) {
      if (place.backend == BackendSerial{}) return 0;
      sum += ring::hash_of(ring::HashKind::kXxh3, map.backends.at(place.backend).spec.name);
    }
    of_sets.push_back(sum);
  }
  const ring::PlacementSpec& spec = pool.spec.placement;
  uint64_t layout =
      ring::hash_of(ring::HashKind::kXxh3, spec.hash_tag) + static_cast<uint64_t>(spec.hash);
  for (const SlotRun& run : pool.slots) {
    if (run.phase != SlotPhase::kStable) return 0;
    for (uint16_t i = 0; i < run.count; ++i)
      layout = layout * 0x100000001B3u + of_sets[run.replica_set];
  }
  return layout | 1;
}

// ---- Servers of this pool.

/// Returns the backend to which the data of `found` belongs, and whose own server is missing.
Backend* vacant_backend(ClusterMap& map, const Origin& found) {
  const auto urgency = [&](const Backend* one) {
    const bool is_foreign = found_at(*one) && found_at(*one) != found;
    // A primary that has restarted, and that its shard does not accept, may be an empty replica.
    const bool is_refused = is_primary(map, *one) && !one->join_refusal.text.empty() &&
                            one->run_id != shard_of(map, *one)->primary.run_id;
    if (!is_foreign && !is_refused && one->state != BackendState::kEjected) return 0;
    return is_primary(map, *one) ? 2 : 1;
  };
  const std::vector<const Backend*> backends = backends_of(map, found);
  const auto best = std::ranges::max_element(backends, {}, urgency);
  return best == backends.end() || urgency(*best) == 0 ? nullptr
                                                       : &map.backends.at((*best)->serial);
}

void exchange_addresses(ClusterMap& map, Pool& pool, BackendSerial serial) {
  // The server that this backend gets in exchange may belong to a third one.
  for (Backend& here = map.backends.at(serial); found_at(here) != origin_of(map, here);) {
    Backend* there =
        found_at(here).serial == pool.serial ? vacant_backend(map, found_at(here)) : nullptr;
    if (there == nullptr) return;
    std::swap(here.spec.address, there->spec.address);
    std::swap(here.spec.replicate_from, there->spec.replicate_from);
    std::swap(here.spec.zone, there->spec.zone);
    here.join_refusal = std::exchange(there->join_refusal, {});
    if (there->state == BackendState::kEjected && !there->by_operator) {
      there->state = BackendState::kUp;
    }
    for (Shard& shard : pool.shards) {
      for (const Backend* backend : {&here, there}) {
        ManagedServer* known = shard.find_managed(backend->serial);
        if (known == nullptr) continue;
        known->address = backend->spec.address;
        ++shard.index;
      }
    }
  }
  map.backends.at(serial).join_refusal = {};
}

// ---- Servers of another cluster or pool. Each function returns a refusal, or nullopt.

std::string has_begun(const Backend& backend) {
  return "the keys of " + backend.spec.address +
         " cannot be adopted, because the pool already serves them from other servers";
}

std::optional<std::string> adopt_shards(ClusterMap& map, Pool& pool,
                                        const std::vector<Backend*>& adopted) {
  const bool is_redis = pool.spec.protocol == Protocol::kRedis;
  std::map<std::string, std::string> renamed;
  for (const Backend* backend : adopted) {
    if (is_redis && backend->join_refusal.foreign.view == 0) {
      return backend->spec.address + " has the data of a quorum pool";
    }
    const Shard& shard = *shard_of(map, *backend);
    const bool may_take_over =
        shard.is_provisional && std::ranges::contains(shard.unverified, backend->serial);
    if (is_redis && shard.is_open() && !may_take_over) return has_begun(*backend);
    for (const Backend* other : servers_of(map, pool, shard)) {
      const bool is_silent = other->state == BackendState::kEjected || other->run_id.empty();
      if (!is_redis || !is_silent || found_at(*other)) continue;
      return other->spec.address + " does not answer, and may have newer keys than " +
             backend->spec.address + ": start it, or remove it";
    }
    const std::string& name = found_at(*backend).part;
    if (name == shard.name) continue;
    const Shard* named = pool.find_shard(name);
    if (shard.is_open() || !shard.is_new || (named != nullptr && named->is_open())) {
      return has_begun(*backend);
    }
    renamed.try_emplace(shard.name, name);
  }
  if (renamed.empty()) return std::nullopt;
  if (std::string& name = pool.spec.placement.default_shard; renamed.contains(name))
    name = renamed.at(name);
  // The ring hashes the names of the shards, so the keys are found only under the old names.
  for (auto& [serial, backend] : map.backends) {
    const auto shard = renamed.find(shard_name_of(backend.spec));
    if (backend.pool != pool.serial || shard == renamed.end()) continue;
    const std::string name = found_at(backend) ? found_at(backend).part : shard->second;
    backend.spec.shard = name == backend.spec.name ? "" : name;
  }
  std::erase_if(pool.shards, [](const Shard& shard) { return shard.is_new; });
  const size_t kept = pool.shards.size();
  steps::settle_shards(map, pool);
  for (size_t i = kept; i < pool.shards.size(); ++i) pool.shards[i].is_new = true;
  return steps::shards_problem(pool.spec, steps::specs_of_backends(map, pool.serial));
}

std::optional<std::string> adopt_slots(ClusterMap& map, Pool& pool,
                                       const std::vector<Backend*>& adopted) {
  if (!trusts_servers(pool.spec.consistency)) {
    return "a byzantine pool adopts no data, because each MAC names its cluster and its pool: use "
           "empty servers, and restore a backup";
  }
  uint32_t highest = 0;
  for (Backend* backend : adopted) {
    const DataMark& mark = backend->join_refusal.foreign;
    if (mark.view != 0) return backend->spec.address + " has the data of a shard";
    if (!holds_slots(pool, backend->serial) || backend->incarnation) return has_begun(*backend);
    backend->spec.name = mark.origin.part;
    highest = std::max(highest, mark.fence);
  }
  if (auto problem = steps::placement_problem(map, pool)) return problem;
  if (map.cluster_version >= 4) {
    // An empty server may have this pool's mark already, which must not be ahead of the new slots.
    for (const SlotRun& run : pool.slots) highest = std::max(highest, run.configuration);
  }
  steps::lay_out_slots(map, pool);
  const uint64_t layout = layout_of(map, pool);
  for (const Backend* backend : adopted) {
    if (backend->join_refusal.foreign.layout == layout && layout != 0) continue;
    return "the keys of " + backend->spec.address +
           " were placed in another way: the pool needs the same backends, weights, zones and "
           "replicas as before, and no slot may have been moving";
  }
  if (highest > UINT32_MAX / 2) return "the slots have run out of configuration numbers";
  steps::raise_configurations(pool, 0, kSlots, highest + kConfigurationMargin);
  // The keys' versions name sessions of the lost cluster, which no proxy may take for its own.
  steps::renew_sessions(map, highest + kConfigurationMargin);
  const Origin origin = found_at(*adopted.front());
  for (auto& [serial, backend] : map.backends) {
    if (backend.pool != pool.serial || std::ranges::contains(adopted, &backend)) continue;
    // This server is empty or away, so it gets its slots by a resync.
    steps::empty_places_of(pool, serial);
    steps::forget_former(pool, serial);
    backend.incarnation = {};
    backend.adopted = origin;
    backend.adopted.part = backend.spec.name;
    if (backend.state != BackendState::kRemoved) backend.state = BackendState::kJoining;
  }
  const bool lacks_majority =
      std::ranges::any_of(pool.slots, [&](const SlotRun& run) { return is_frozen(pool, run); });
  if (!lacks_majority) return std::nullopt;
  return "some slots lack a majority of their old servers: start these first";
}

}  // namespace

std::vector<BackendSerial> foreign_servers(const ClusterMap& map, PoolSerial pool) {
  std::vector<BackendSerial> found;
  for (const Backend* backend : map.backends_in(pool)) {
    if (found_at(*backend)) found.push_back(backend->serial);
  }
  return found;
}

base::Result<ClusterMap, std::string> adopt_servers(const ClusterMap& before, PoolSerial serial) {
  ClusterMap map = before;
  Pool& pool = map.pools.at(serial);
  std::vector<Backend*> adopted;
  std::set<std::pair<Nonce, PoolSerial>> sources;
  for (const BackendSerial one : foreign_servers(before, serial)) {
    const Origin found = found_at(map.backends.at(one));
    if (found.cluster == map.cluster && found.serial == serial) exchange_addresses(map, pool, one);
  }
  for (const BackendSerial one : foreign_servers(map, serial)) {
    Backend& backend = map.backends.at(one);
    const Origin& found = found_at(backend);
    if (found.cluster == map.cluster && map.pools.contains(found.serial)) continue;
    adopted.push_back(&backend);
    sources.emplace(found.cluster, found.serial);
  }
  if (sources.size() > 1) return base::Failure{std::string("the servers are of different pools")};
  if (!adopted.empty()) {
    if (!keeps_copies(pool.spec.consistency)) return base::Failure{has_begun(*adopted.front())};
    auto refusal = (pool.spec.is_quorum() ? adopt_slots : adopt_shards)(map, pool, adopted);
    if (refusal) return base::Failure{*std::move(refusal)};
    for (Backend* backend : adopted)
      backend->adopted = std::exchange(backend->join_refusal, {}).foreign.origin;
  }
  if (map == before) {
    return base::Failure{"no server of pool " + pool.spec.name + " has data that it can adopt"};
  }
  pool.epoch = ++map.epoch;
  return map;
}

DataMark quorum_mark(const ClusterMap& map, const Backend& backend) {
  const Pool& pool = map.pools.at(backend.pool);
  return {.fence = std::ranges::max(pool.slots, {}, &SlotRun::configuration).configuration,
          .origin = origin_of(map, backend),
          .layout = layout_of(map, pool)};
}

namespace steps {

Verdict check(const ClusterMap& map, const AdoptServers& change) {
  if (change.backends != foreign_servers(map, change.pool)) {
    return refuse(RefusalKind::kConflict, "the servers have changed in the meantime");
  }
  const auto after = adopt_servers(map, change.pool);
  return after.ok() ? std::nullopt : refuse(RefusalKind::kConflict, after.error());
}

Applied carry_out(ClusterMap& map, const AdoptServers& change) {
  if (auto after = adopt_servers(map, change.pool); after.ok()) map = std::move(after).value();
  return {number(change.pool), map.pools.at(change.pool).epoch};
}

}  // namespace steps
}  // namespace quorate::cluster
