#include "proxy/control/plan/plan_builder.h"

#include <algorithm>
#include <functional>
#include <set>

#include "backends/memcached/own_requests.h"
#include "backends/redis/busy_threshold.h"
#include "consensus/base/assert.h"
#include "consensus/base/error.h"
#include "proxy/config/login.h"
#include "proxy/control/plan/cluster_nodes.h"
#include "proxy/control/plan/item_routes.h"
#include "proxy/control/plan/server_plan.h"

namespace quorate::control {

namespace {

void set_policies(relay::PoolPlan& pool, const config::PoolSettings& from,
                  cluster::KeyPolicies policies) {
  pool.keyring = codec::Keyring::select(policies.key_ids, from.available_keys());
  pool.policies = std::move(policies);
  pool.compresses_hashes = from.compress_hashes;
  // The map may have these lists although the file lacks them. A replica would break their promise.
  pool.reads_from_replicas = from.reads_replicas() && !pool.has_leases() && !pool.has_near_cache();
}

std::shared_ptr<relay::PoolPlan> local_part(const config::PoolSettings& from) {
  auto pool = std::make_shared<relay::PoolPlan>();
  pool->name = from.name;
  pool->protocol = from.protocol;
  pool->consistency = from.consistency;
  pool->replicas_per_key = from.replicas;
  pool->mac_key = codec::parse_key(from.mac_key);
  pool->limits = from.limits;
  pool->password = from.password;
  pool->operator_commands = from.operator_commands;
  pool->follows_servers = from.discovery != config::Discovery::kNone;
  pool->by_slot = from.discovery == config::Discovery::kCluster;
  pool->reads_early = from.reads == config::Reads::kEarly;
  pool->fails_over = pool->follows_servers;
  pool->emulates_cluster = from.emulate_cluster;
  pool->closes_on_failure = from.close_on_failure.value_or(false);
  set_policies(*pool, from, from.policies());
  if (!from.users.empty()) {
    auto users = wire::parse_acl_users(from.users);
    ASSERT(users.ok());  // the configuration was checked
    pool->users = std::move(users).value();
  }
  return pool;
}

/// Returns the address. Adds the backend's name if the pool has this address twice.
std::string label_of(const cluster::BackendSpec& spec,
                     const std::multiset<std::string_view>& addresses) {
  const auto first = addresses.lower_bound(spec.address);
  const bool twice = std::next(first) != addresses.end() && *std::next(first) == spec.address;
  return twice && spec.name != spec.address ? spec.address + " (" + spec.name + ")" : spec.address;
}

relay::BackendPlan backend_of(const config::PoolSettings& from, cluster::PoolId pool,
                              const cluster::Backend& agreed) {
  relay::BackendPlan backend = server_plan(&from, agreed.spec.address, agreed.spec.name);
  backend.pool = pool;
  backend.serial = agreed.serial;
  backend.name = agreed.spec.name;
  backend.state = agreed.state;
  backend.zone = agreed.spec.zone;
  const auto db =
      config::database_for(from, {backend.host, backend.port, backend.path}, backend.name);
  backend.database = static_cast<uint16_t>(db.value_or(0));
  backend.has_written_db = db.has_value();
  return backend;
}

/// Returns a backend that no connection reaches, so its commands fail at once.
relay::BackendPlan placeholder(cluster::PoolId pool, std::string label) {
  relay::BackendPlan nobody;
  nobody.pool = pool;
  nobody.label = std::move(label);
  nobody.host = "invalid.";
  nobody.state = cluster::BackendState::kEjected;
  return nobody;
}

/// Returns the run_id under which a shard knows the backend, or else the last one that was seen.
const std::string& run_id_of(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  const cluster::Shard* shard = cluster::shard_of(map, backend);
  if (shard == nullptr) return backend.run_id;
  if (shard->primary.backend == backend.serial) return shard->primary.run_id;
  const cluster::ShardReplica* replica = shard->find_replica(backend.serial);
  return replica != nullptr ? replica->server.run_id : backend.run_id;
}

void add_shard(relay::PoolPlan& pool, const cluster::ClusterMap& map, const cluster::Shard& agreed,
               const std::map<cluster::BackendSerial, cluster::BackendId>& ids) {
  relay::ShardPlan& shard = pool.shards.emplace_back();
  shard.name = agreed.name;
  shard.primary = ids.at(agreed.primary.backend);
  shard.view = agreed.view;
  shard.since = agreed.since;
  shard.has_sequence = agreed.sequence_since != 0;
  shard.is_promoted = !agreed.primary.run_id.empty();
  shard.has_failover_target = cluster::has_failover_target(map, agreed);
  // Under `none`, the map may name no process. The promotion that names one ends the commands in
  // flight.
  const bool awaits_promotion =
      pool.has_shard_replicas() && agreed.was_none && agreed.is_open() && !shard.is_promoted;
  shard.is_switching_over = agreed.failover_target != cluster::BackendSerial{} || awaits_promotion;
  shard.lacks_copies = agreed.lacks_copies();
  std::vector<cluster::BackendId>& readable = pool.replicas.emplace_back();
  for (const cluster::ShardReplica& replica : agreed.replicas) {
    const cluster::BackendId id = ids.at(replica.server.backend);
    shard.replicas.push_back(id);
    if (replica.stage != cluster::ReplicaStage::kJoining) shard.awaited.push_back(id);
    if (replica.stage == cluster::ReplicaStage::kInSync) readable.push_back(id);
  }
}

/// Returns true if a server has its data id, and none refuses the scripts that hide it.
bool hides_data_ids(const std::vector<const cluster::Backend*>& backends) {
  const auto has_id = [](const auto* one) { return one->data_id != 0 && !one->refuses_data_id; };
  const auto refuses = [](const auto* one) { return one->data_id == 0 && one->refuses_data_id; };
  return std::ranges::any_of(backends, has_id) && std::ranges::none_of(backends, refuses);
}

}  // namespace

const PlanBuilder::KnownBackend& PlanBuilder::backend_id(const relay::BackendPlan& backend,
                                                         const std::string& name) {
  // To a worker, a new id is another server: subscriptions end, and a shard has failed over. So the
  // login and TLS are no part of this (relay/shared/connection_settings.h).
  std::string identity = backend.label + '\n' + name + '\n' + std::to_string(backend.database);
  PoolIds& ids = backend_ids_[backend.pool];
  const auto [place, is_new] = ids.known.try_emplace(std::move(identity));
  KnownBackend& known = place->second;
  if (is_new) {
    const std::string& pool = registry_.entries().at(backend.pool).settings.name;
    if (const auto kept = kept_backend_ids_.extract(pool + '\n' + backend.label)) {
      known.id = kept.mapped();
    } else if (ids.spare.empty()) {
      known.id = free_backend_ids_.take();
    } else {
      known = ids.spare.back();
      ids.spare.pop_back();
      ++known.reuses;
    }
  }
  known.last_plan = version_;
  return known;
}

void PlanBuilder::free_old_ids(cluster::PoolId pool) {
  // A worker ends the requests that still run on a reused id. So the ids of the last changes stay
  // unused, also if these have replaced all backends.
  constexpr size_t kUnusedIds = 64;
  PoolIds& ids = backend_ids_[pool];
  std::vector<decltype(ids.known)::iterator> left;
  for (auto one = ids.known.begin(); one != ids.known.end(); ++one) {
    if (one->second.last_plan != version_) left.push_back(one);
  }
  const size_t kept = kUnusedIds + ids.known.size() - left.size();
  std::ranges::sort(left, std::greater(), [](auto one) { return one->second.last_plan; });
  for (size_t i = kept; i < left.size(); ++i) {
    if (left[i]->second.last_plan + 1 == version_) continue;  // it has left with this plan
    ids.spare.push_back(left[i]->second);
    ids.known.erase(left[i]);
  }
}

void PlanBuilder::keep_backend_ids(std::map<std::string, cluster::BackendId> ids) {
  kept_backend_ids_ = std::move(ids);
  for (const auto& [name, id] : kept_backend_ids_) free_backend_ids_.reserve(id);
}

std::map<std::string, cluster::BackendId> backend_ids_of(const relay::ServingPlan& plan) {
  std::map<std::string, cluster::BackendId> ids;
  for (const auto& backend : plan.backends) {
    if (backend == nullptr || backend->is_placeholder()) continue;
    ids.emplace(plan.pools[backend->pool]->name + '\n' + backend->label, backend->id);
  }
  return ids;
}

cluster::BackendId PlanBuilder::add(relay::ServingPlan& plan, relay::BackendPlan backend,
                                    const std::string& name) {
  const KnownBackend& known = backend_id(backend, name);
  const cluster::BackendId id = backend.id = known.id;
  backend.reuses = known.reuses;
  if (plan.backends.size() <= id) plan.backends.resize(id + 1);
  plan.backends[id] = std::make_shared<const relay::BackendPlan>(std::move(backend));
  return id;
}

void PlanBuilder::place(relay::ServingPlan& plan, relay::PoolPlan& pool,
                        const config::PoolSettings& from, const cluster::ClusterMap& map,
                        const cluster::Pool& agreed) {
  // The map overrides the file. A proxy that used another mode would bypass the copies.
  pool.consistency = agreed.spec.consistency;
  pool.closes_on_failure = from.close_on_failure.value_or(
      pool.protocol == cluster::Protocol::kRedis && cluster::has_shard_replicas(pool.consistency));
  pool.closes_by_default = !from.close_on_failure.has_value();
  if (trusts_servers(pool.consistency) || from.mac_key_id() != agreed.spec.mac_key_id)
    pool.mac_key.reset();
  pool.fails_over = pool.fails_over || pool.consistency != cluster::Consistency::kNone ||
                    agreed.spec.on_eject != cluster::OnEject::kKeep;
  for (const cluster::PrefixRule& rule : agreed.spec.prefixes) pool.add_prefix(rule);
  if (is_in_cluster_) set_policies(pool, from, agreed.spec.policies);
  pool.rollout = agreed.rollout;
  if (!agreed.shards.empty()) pool.follows_servers = pool.by_slot = false;
  if (agreed.spec.is_quorum()) {
    pool.replicas_per_key = pool.least_replicas = agreed.spec.replicas;
    for (const cluster::SlotReplicas& replicas : agreed.replica_sets)
      pool.least_replicas = std::min<uint32_t>(pool.least_replicas, replicas.count);
    pool.follows_servers = pool.by_slot = pool.reads_from_replicas = false;
    // A quorum command needs a deadline, because replicas may never reply.
    pool.limits.request_timeout = pool.limits.wait_limit();
  }
  const bool ignores_names = !agreed.spec.is_quorum() &&
                             (is_in_cluster_ || agreed.spec.protocol == cluster::Protocol::kRedis);
  std::map<cluster::BackendSerial, cluster::BackendId> ids;
  const std::vector<const cluster::Backend*>& backends = backends_by_pool_[agreed.serial];
  std::multiset<std::string_view> addresses;
  for (const cluster::Backend* backend : backends) addresses.insert(backend->spec.address);
  for (const cluster::Backend* listed : backends) {
    const cluster::Backend& backend = *listed;
    relay::BackendPlan one = backend_of(from, pool.id, backend);
    one.label = label_of(backend.spec, addresses);
    one.run_id = run_id_of(map, backend);
    if (agreed.spec.is_quorum()) one.database = 0;
    if (is_in_cluster_) one.mark_check = cluster::mark_check_of(map, backend);
    if (from.follows_busy_threshold && pool.consistency == cluster::Consistency::kAll &&
        backend.busy_threshold_ms != 0 &&
        backend.busy_threshold_ms < redis::kDefaultBusyThresholdMs)
      one.busy_threshold = std::chrono::milliseconds(backend.busy_threshold_ms);
    if (is_observer_ && map.cluster_version >= 4) one.is_busy_late = backend.busy_threshold_ms == 0;
    // A server keeps its id and its connections when a cutover or a reload gives it another name.
    ids[backend.serial] = add(plan, std::move(one), ignores_names ? "" : backend.spec.name);
  }
  const cluster::PoolView view = cluster::view_of(map, agreed);
  for (const cluster::BackendView& one : view.nodes) {
    const cluster::BackendId server = ids.at(one.server);
    pool.nodes.push_back(server);
    if (one.node.on_ring) pool.holders.insert(server);
  }
  pool.epoch = view.epoch;
  pool.syncs_every_write = std::ranges::all_of(backends, [](const cluster::Backend* one) {
    return one->persistence == cluster::Persistence::kAlways;
  });
  pool.hides_data_ids = !agreed.is_released() && hides_data_ids(backends);
  if (is_in_cluster_ && agreed.spec.protocol == cluster::Protocol::kMemcached) {
    pool.fence_item =
        std::string(memcached::kFenceItemPrefix) + cluster::fence_name_of(map, agreed);
    pool.migration.item_fence = agreed.migration_fence;
  } else if (is_in_cluster_) {
    pool.migration = {cluster::fence_name_of(map, agreed), agreed.migration_fence, {}};
    pool.migration.ring_changes = agreed.ring_changes;
    pool.migration.has_begun_any = agreed.migration || agreed.last_migration.id != 0;
  }
  if (agreed.migration) pool.migration.state = agreed.migration->state;
  pool.placement = placement_of(pool.id, map, view);
  if (pool.placement.empty()) {
    add_placeholder_pool(plan, pool, from);
  } else {
    for (const cluster::Shard& shard : agreed.shards) add_shard(pool, map, shard, ids);
    if (pool.replays_deletes()) place_homes(pool, view, ids);
    if (!pool.fence_item.empty()) pool.migration.items = item_routes_of(map, agreed, ids);
  }
  if (!agreed.spec.is_quorum()) return;
  bool has_admitted = false;
  for (const cluster::Backend* one : map.backends_in(agreed.serial)) {
    if (one->state == cluster::BackendState::kRemoved) continue;
    if (one->incarnation) has_admitted = true;
    if (base::tells_of(one->join_refusal.text, base::ErrorKind::kNeedsNewerRedis))
      pool.has_old_servers = true;
  }
  pool.needs_newer_servers = pool.has_old_servers && !has_admitted;
  auto table = cluster::ReplicaTable::build(map, agreed);
  auto& last = replicas_[pool.id];
  if (last == nullptr || !last->says_the_same_as(*table)) last = std::move(table);
  pool.replica_table = last;
}

const ring::Placement& PlanBuilder::placement_of(cluster::PoolId pool,
                                                 const cluster::ClusterMap& map,
                                                 const cluster::PoolView& view) {
  Placed& placed = placed_[pool];
  if (placed.cluster == map.cluster && placed.generation == map.generation &&
      placed.epoch == view.epoch) {
    return placed.placement;
  }
  std::vector<ring::RingNode> nodes;
  nodes.reserve(view.nodes.size());
  for (const cluster::BackendView& one : view.nodes) nodes.push_back(one.node);
  ASSERT(!ring::problem_with(view.spec, nodes));
  placed = {map.cluster, map.generation, view.epoch, ring::Placement::build(view.spec, nodes)};
  return placed.placement;
}

void PlanBuilder::place_homes(relay::PoolPlan& pool, const cluster::PoolView& view,
                              const std::map<cluster::BackendSerial, cluster::BackendId>& ids) {
  const auto is_replaced = [](const cluster::BackendView& one) {
    return one.state == cluster::BackendState::kEjected &&
           (one.server != one.serial || !one.node.on_ring);
  };
  if (std::ranges::none_of(view.nodes, is_replaced)) return;
  std::vector<ring::RingNode> nodes;
  for (const cluster::BackendView& one : view.nodes) {
    nodes.push_back(one.node);
    nodes.back().on_ring = one.node.on_ring || is_replaced(one);
  }
  if (ring::problem_with(view.spec, nodes)) return;
  for (const cluster::BackendView& one : view.nodes) pool.home_nodes.push_back(ids.at(one.serial));
  ring::Placement& built = placed_[pool.id].home_placement;
  if (built.empty()) built = ring::Placement::build(view.spec, nodes);
  pool.home_placement = built;
}

void PlanBuilder::add_placeholder_pool(relay::ServingPlan& plan, relay::PoolPlan& pool,
                                       const config::PoolSettings& from) {
  pool.nodes = {add(plan, placeholder(pool.id, "of pool " + from.name), "nobody")};
  pool.holders = {pool.nodes.front()};
  const ring::RingNode node{.name = "nobody"};
  pool.placement = ring::Placement::build(from.placement_spec(), std::vector{node});
}

/// Adds a discovered backend. Its serial lies outside the range that the group assigns.
cluster::BackendId PlanBuilder::add_found(relay::ServingPlan& plan, const relay::PoolPlan& pool,
                                          const config::PoolSettings& from,
                                          const ServerAddress& address) {
  constexpr uint32_t kNotOfTheGroup = 0x8000'0000;
  const config::BackendSettings& own = from.backends.front();
  relay::BackendPlan backend = server_plan(&from, config::Address{address.host, address.port});
  backend.pool = pool.id;
  backend.name = backend.label = address.text();
  backend.database = static_cast<uint16_t>(own.database());
  backend.has_written_db = own.db.has_value();
  backend.says_readonly = pool.by_slot && pool.reads_from_replicas;
  // Without a name, as in place(), the server keeps its connections when the cluster adopts it.
  backend.serial = static_cast<cluster::BackendSerial>(kNotOfTheGroup | backend_id(backend, "").id);
  return add(plan, std::move(backend), "");
}

void PlanBuilder::place_found(relay::ServingPlan& plan, relay::PoolPlan& pool,
                              const config::PoolSettings& from, const FoundServers& found) {
  for (const FoundPrimary& primary : found.primaries) {
    const cluster::BackendId id = add_found(plan, pool, from, primary.address);
    pool.nodes.push_back(id);
    pool.holders.insert(id);
    if (pool.by_slot && primary.slots.empty()) pool.without_slots.push_back(id);
    auto& replicas = pool.replicas.emplace_back();
    for (const ServerAddress& replica : primary.replicas) {
      replicas.push_back(add_found(plan, pool, from, replica));
    }
  }
  PlacedFound& placed = placed_found_[pool.id];
  const bool is_new = placed.epoch == 0 || !(placed.found == found);
  if (is_new) {
    placed.found = found;
    ++placed.epoch;
  }
  pool.epoch = placed.epoch;
  if (!pool.by_slot) {
    if (is_new) {
      const ring::RingNode node{.name = found.primaries.front().address.text()};
      placed.placement = ring::Placement::build({}, std::vector{node});
    }
    pool.placement = placed.placement;
    return;
  }
  const auto nobody = static_cast<uint32_t>(pool.nodes.size());
  std::vector<uint32_t> owners(ring::kRedisClusterSlots, nobody);
  for (uint32_t i = 0; i < found.primaries.size(); ++i) {
    for (const SlotRange& range : found.primaries[i].slots) {
      std::fill(owners.begin() + range.first, owners.begin() + range.last + 1, i);
    }
  }
  if (std::ranges::find(owners, nobody) != owners.end()) {
    pool.nodes.push_back(
        add(plan, placeholder(pool.id, "of a slot that no node serves:"), "nobody"));
    pool.replicas.emplace_back();
  }
  if (is_new) placed.placement = ring::Placement::of_redis_cluster(owners);
  pool.placement = placed.placement;
}

void PlanBuilder::add_key_refuser(relay::ServingPlan& plan, relay::PoolPlan& pool) {
  const char* label = pool.is_drilled
                          ? "of this key (only a drill may use ~q:d:, and it may use no other key):"
                          : "of this key (keys that begin with ~q: belong to quorate):";
  pool.key_refuser = add(plan, placeholder(pool.id, label), "nobody");
}

void PlanBuilder::find_holders(relay::ServingPlan& plan, relay::PoolPlan& pool) {
  for (relay::PrefixPlan& rule : pool.prefixes) {
    if (rule.pool.empty()) continue;
    const auto holder = std::ranges::find_if(plan.pools, [&](const auto& other) {
      return other != nullptr && other->name == rule.pool && other->protocol == pool.protocol &&
             !other->routes_keys;
    });
    if (holder != plan.pools.end()) {
      rule.target_pool = (*holder)->id;
      continue;
    }
    rule.refuser = add(
        plan, placeholder(pool.id, "of pool " + rule.pool + ", which this proxy does not serve:"),
        "nobody");
  }
}

std::shared_ptr<const relay::ServingPlan> PlanBuilder::build(
    const config::Settings& settings, const cluster::ClusterMap& map,
    const std::map<std::string, FoundServers>& found, cluster::SessionId session,
    const relay::DrillPlan& drill, const ProxyList& proxies) {
  auto plan = std::make_shared<relay::ServingPlan>();
  is_in_cluster_ = settings.cluster.grouped();
  is_observer_ = settings.cluster.role == config::MemberRole::kObserver;
  plan->drill = drill;
  plan->session = session;
  plan->is_observer = settings.cluster.role == config::MemberRole::kObserver;
  plan->cluster_version = map.cluster_version;
  plan->epoch = ++version_;
  for (const auto& [serial, backend] : map.backends) {
    if (backend.state != cluster::BackendState::kRemoved)
      backends_by_pool_[backend.pool].push_back(&backend);
  }
  std::vector<relay::PoolPlan*> built;
  const std::vector<cluster::PoolId> ids = registry_.update(settings, map);
  for (size_t i = 0; i < ids.size(); ++i) {
    const config::PoolSettings& from = settings.pools[i];
    auto pool = local_part(from);
    pool->id = ids[i];
    if (from.reads == config::Reads::kNearest) pool->read_zone = settings.cluster.zone;
    const cluster::Pool* agreed = map.find_pool(from.name);
    const auto servers = found.find(from.name);
    if (pool->follows_servers &&
        (agreed == nullptr || !has_copies(*agreed) || agreed->is_released())) {
      // The map does not have this pool, so the prefix rules of the file apply.
      for (const cluster::PrefixRule& rule : from.prefix_rules()) pool->add_prefix(rule);
      if (servers != found.end()) {
        place_found(*plan, *pool, from, servers->second);
      } else {
        add_placeholder_pool(*plan, *pool, from);
      }
    } else if (agreed != nullptr && agreed->spec.protocol == from.protocol) {
      place(*plan, *pool, from, map, *agreed);
    } else {
      add_placeholder_pool(*plan, *pool, from);
    }
    if (from.lists_proxies())
      pool->cluster_nodes = cluster_nodes_of(settings.cluster, from, map, proxies);
    if (from.answers_as_sentinel()) {
      pool->sentinel = {from.master_name(),
                        from.sentinel_user.empty() ? "default" : from.sentinel_user,
                        from.sentinel_password, from.has_sentinel_port(), from.emulate_sentinel};
    }
    pool->is_drilled = drill.is_running();
    built.push_back(pool.get());
    pool->is_clustered = is_in_cluster_;
    if (pool->refuses_keys()) add_key_refuser(*plan, *pool);
    if (plan->pools.size() <= pool->id) plan->pools.resize(pool->id + 1);
    plan->pools[pool->id] = std::move(pool);
  }
  for (relay::PoolPlan* pool : built) find_holders(*plan, *pool);
  if (is_in_cluster_) {
    minimum_stages_.enforce(settings, map, built);
    trusted_rules_.enforce(settings, built);
  }
  for (const cluster::PoolId id : ids) {
    const relay::PoolPlan& pool = *plan->pools[id];
    if (!pool.is_quorum() && pool.shards.empty()) free_old_ids(id);
  }
  auto whole = std::make_shared<relay::ServingPlan>(*plan);
  add_others(*whole, settings, map);
  backends_by_pool_.clear();
  remember(*whole);
  for_workers_ = std::move(whole);
  for (const cluster::PoolId gone : registry_.free_ids()) forget(gone);
  return plan;
}

void PlanBuilder::add_others(relay::ServingPlan& plan, const config::Settings& settings,
                             const cluster::ClusterMap& map) {
  for (const auto& [id, entry] : registry_.entries()) {
    if (entry.presence == relay::Presence::kServed) continue;
    for (const auto& backend : entry.backends) {
      if (entry.presence == relay::Presence::kForPeers && !backend->is_placeholder()) continue;
      plan.backends.resize(std::max<size_t>(plan.backends.size(), backend->id + 1));
      plan.backends[backend->id] = backend;
    }
    auto pool = entry.presence == relay::Presence::kForPeers
                    ? plan_for_peers(plan, id, entry, map)
                    : std::make_shared<relay::PoolPlan>(*entry.plan);
    pool->presence = entry.presence;
    pool->exit = entry.exit;
    pool->exit_timeout = settings.drain_timeout;
    plan.pools.resize(std::max<size_t>(plan.pools.size(), id + 1));
    plan.pools[id] = std::move(pool);
  }
}

std::shared_ptr<relay::PoolPlan> PlanBuilder::plan_for_peers(relay::ServingPlan& plan,
                                                             cluster::PoolId id,
                                                             const PoolRegistry::Entry& entry,
                                                             const cluster::ClusterMap& map) {
  auto pool = local_part(entry.settings);
  pool->id = id;
  place(plan, *pool, entry.settings, map, map.pools.at(entry.serial));
  // Only clients use prefix rules, and the last clients keep the rules that they had.
  pool->prefixes = entry.plan != nullptr ? entry.plan->prefixes : std::vector<relay::PrefixPlan>();
  pool->routes_keys = entry.plan != nullptr && entry.plan->routes_keys;
  if (entry.plan != nullptr) pool->routed_prefixes = entry.plan->routed_prefixes;
  return pool;
}

void PlanBuilder::remember(const relay::ServingPlan& plan) {
  auto& entries = registry_.entries();
  for (auto& [id, entry] : entries) {
    entry.plan = plan.pools[id];
    entry.backends.clear();
  }
  for (const auto& backend : plan.backends) {
    if (backend != nullptr) entries.at(backend->pool).backends.push_back(backend);
  }
}

void PlanBuilder::forget(cluster::PoolId pool) {
  const PoolIds& ids = backend_ids_[pool];
  for (const auto& [identity, known] : ids.known) free_backend_ids_.give_back(known.id);
  for (const KnownBackend& spare : ids.spare) free_backend_ids_.give_back(spare.id);
  backend_ids_.erase(pool);
  placed_found_.erase(pool);
  placed_.erase(pool);
  replicas_.erase(pool);
}

}  // namespace quorate::control
