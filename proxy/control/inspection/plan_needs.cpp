#include "proxy/control/inspection/plan_needs.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "consensus/cluster/changes/saves.h"
#include "proxy/control/apply/plan_simulator.h"
#include "proxy/control/apply/policy_steps.h"
#include "proxy/control/changes/planners.h"
#include "proxy/control/plan/seed.h"

namespace quorate::control {

namespace {

/// The other commands need nothing of a server, or must work in an emergency.
bool has_needs(const std::string& action) {
  const auto actions = {"backend add",     "backend ramp",  "backend remove",
                        "backend replace", "backend set",   "backend weight",
                        "pool set",        "pool replicas", kRolloutAction};
  return std::ranges::find(actions, action) != actions.end();
}

std::vector<const cluster::Backend*> present_servers(const cluster::ClusterMap& map,
                                                     const cluster::Pool& pool) {
  std::vector<const cluster::Backend*> servers;
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool == pool.serial && backend.state != cluster::BackendState::kRemoved)
      servers.push_back(&backend);
  }
  return servers;
}

PoolNeeds& needs_of_pool(PlanNeeds& plan, const cluster::ClusterMap& map,
                         const cluster::Pool& pool) {
  const auto [entry, is_first] = plan.pools.try_emplace(pool.spec.name);
  PoolNeeds& needs = entry->second;
  if (!is_first) return needs;
  needs.change.before = needs.change.after = layout_of(map, pool);
  for (const cluster::Backend* one : present_servers(map, pool)) {
    needs.servers[one->spec.address] = {.name = one->spec.name,
                                        .has_keys = pool.shards.empty() || is_primary(map, *one)};
  }
  return needs;
}

ServerNeeds& needs_of_server(PoolNeeds& pool, const cluster::BackendSpec& spec) {
  return pool.servers.try_emplace(spec.address, ServerNeeds{.name = spec.name, .is_new = true})
      .first->second;
}

/// `map` has the migration.
void add_migration_needs(PoolNeeds& needs, const cluster::ClusterMap& map,
                         const cluster::Pool& pool, bool saves) {
  for (const MigrationRoutes::Node& node : needs.migrations.emplace_back(map, pool).nodes()) {
    for (const cluster::Backend* one : cluster::servers_of(map, pool.serial, node.name)) {
      const bool serves = one == cluster::server_of_node(map, pool, node.name);
      if (!serves && one->state == cluster::BackendState::kEjected) continue;
      ServerNeeds& server = needs_of_server(needs, one->spec);
      server.tasks.insert(serves ? redis::ServerTask::kMigration : redis::ServerTask::kFence);
      server.gets_copies = server.gets_copies || node.gets_copies;
      if (!node.gets_copies || !saves) continue;
      server.tasks.insert(redis::ServerTask::kSave);
      server.may_skip_save = true;
    }
  }
}

/// See docs/internals/saves.md.
void add_save_needs(PoolNeeds& needs, const OperatorCommand& command,
                    const cluster::ClusterMap& map, const cluster::Pool& pool) {
  std::set<cluster::BackendSerial> savers;
  for (const group::Request& step : command.steps) {
    const auto* change = std::get_if<cluster::Change>(&step);
    if (const auto* save = change != nullptr ? std::get_if<cluster::RequestSave>(change) : nullptr)
      savers.insert(save->servers.begin(), save->servers.end());
  }
  const auto removal = parse_operator_request(command.then);
  const std::vector<const cluster::Backend*> servers = present_servers(map, pool);
  for (const cluster::Backend* giver : servers) {
    const bool gives =
        removal ? giver->spec.name == removal->name : !command.moves_slots_of.empty();
    if (!gives || !has_files(cluster::least_persistence(map, *giver))) continue;
    for (const cluster::Backend* other : servers) {
      if (other != giver && shard_of(map, *other) == shard_of(map, *giver))
        savers.insert(other->serial);
    }
  }
  for (const cluster::Backend* one : servers) {
    if (savers.contains(one->serial) && one->state != cluster::BackendState::kEjected)
      needs_of_server(needs, one->spec).tasks.insert(redis::ServerTask::kSave);
  }
}

std::vector<InspectedServer> servers_to_inspect(
    const cluster::ClusterMap& before, const std::shared_ptr<const cluster::ClusterMap>& after) {
  std::map<cluster::BackendSerial, bool> is_new;
  for (const auto& [serial, backend] : after->backends) {
    if (backend.state == cluster::BackendState::kRemoved) continue;
    const auto known = before.backends.find(serial);
    if (known == before.backends.end() || known->second.spec.address != backend.spec.address) {
      is_new[serial] = true;
      if (const cluster::Shard* shard = shard_of(*after, backend))
        is_new.try_emplace(shard->primary.backend, false);
    } else if (has_shard_replicas(after->pools.at(backend.pool).spec.consistency) &&
               !has_shard_replicas(before.pools.at(backend.pool).spec.consistency)) {
      is_new[serial] = false;
    }
  }
  std::vector<InspectedServer> servers;
  servers.reserve(is_new.size());
  for (const auto& [serial, one] : is_new) servers.push_back({after, serial, one});
  return servers;
}

void add_rewrite_needs(PlanNeeds& plan, const cluster::ClusterMap& map, const cluster::Pool& pool,
                       bool saves) {
  PoolNeeds& needs = needs_of_pool(plan, map, pool);
  needs.change.rewrites = true;
  for (const cluster::Backend* one : present_servers(map, pool)) {
    ServerNeeds& server = needs_of_server(needs, one->spec);
    // A quorum pool serves these commands by its own scripts.
    if (!pool.spec.is_quorum()) server.tasks.insert(redis::ServerTask::kRewrite);
    if (!saves || map.cluster_version < 4) continue;
    server.tasks.insert(redis::ServerTask::kSave);
    server.may_skip_save = true;
  }
}

/// Without a cluster, and with discovery, the reload itself changes the pool.
void add_reload_needs(PlanNeeds& plan, const ApplyStart& start, const config::PoolSettings& running,
                      const config::PoolSettings& next) {
  const cluster::Pool* agreed = start.map.find_pool(next.name);
  PoolNeeds& needs =
      agreed != nullptr ? needs_of_pool(plan, start.map, *agreed) : plan.pools[next.name];
  needs.begins_to_compress_hashes = next.compress_hashes && !running.compress_hashes;
  if (agreed != nullptr && start.running.cluster.grouped()) return;
  LayoutChange& change = needs.change;
  if (agreed == nullptr) change.before = change.after = {seed_of(running, {}).spec};
  if (const auto found = start.discovered.find(next.name); found != start.discovered.end()) {
    for (const std::string& address : found->second) needs.servers[address].has_keys = true;
  }
  change.after.spec.policies = next.policies();
  change.rewrites = judge_replacement(next.name, running.policies(), next.policies()).needs_rewrite;
  for (auto& [address, server] : needs.servers) {
    server.gets_lists = !has_seed(next);
    if (change.rewrites) server.tasks.insert(redis::ServerTask::kRewrite);
  }
  if (!has_seed(next)) return;
  const cluster::DefinePool seed = seed_of(next, {});
  for (const cluster::BackendSpec& one : seed.backends)
    needs_of_server(needs, one).gets_lists = true;
  change.after.spec = seed.spec;
  change.after.has_one_node =
      std::ranges::count(seed.backends, false, &cluster::BackendSpec::spare) == 1;
}

void add_new_pool_needs(PlanNeeds& plan, const cluster::DefinePool& seed) {
  PoolNeeds& needs = plan.pools[seed.spec.name];
  needs.is_new = true;
  needs.change.after.spec = seed.spec;
  for (const cluster::BackendSpec& one : seed.backends) {
    needs.servers[one.address] = {.name = one.name, .has_keys = true, .gets_lists = true};
  }
}

}  // namespace

bool PoolNeeds::moves_clients() const {
  return is_new || !migrations.empty() || std::ranges::any_of(servers, [](const auto& one) {
           return one.second.is_new || one.second.tasks.contains(redis::ServerTask::kSwitchover);
         });
}

void PlanNeeds::add_step(const OperatorRequest& request, const OperatorCommand& command,
                         const cluster::ClusterMap& before) {
  const auto after = std::make_shared<const cluster::ClusterMap>(map_after(command, before));
  for (InspectedServer& one : servers_to_inspect(before, after))
    inspected.push_back(std::move(one));
  const cluster::Pool* pool =
      before.find_pool(command.pool.empty() ? command.moves_slots_of : command.pool);
  if (pool == nullptr || !has_needs(request.action)) return;
  const cluster::Pool& next = after->pools.at(pool->serial);
  PoolNeeds& needs = needs_of_pool(*this, before, *pool);
  needs.change.after = layout_of(*after, next);
  const auto removal = parse_operator_request(command.then);
  for (const cluster::Backend* one : present_servers(*after, next)) {
    ServerNeeds& server = needs_of_server(needs, one->spec);
    if (removal && one->spec.name == removal->name && is_primary(*after, *one) &&
        one->state != cluster::BackendState::kEjected)
      server.tasks.insert(redis::ServerTask::kSwitchover);
    if (next.spec.policies == pool->spec.policies) continue;
    server.tasks.insert(redis::ServerTask::kFence);
    server.gets_lists = true;
  }
  // Such a removal waits for no save.
  if (!command.migrates && request.force && request.action == "backend remove") return;
  const cluster::ClusterMap begun = map_after_steps(command, before);
  const cluster::Pool& changing = begun.pools.at(pool->serial);
  if (!command.migrates || !changing.migration) return add_save_needs(needs, command, *after, next);
  if (next.spec.protocol != cluster::Protocol::kRedis) return;  // the survey checks the servers
  add_migration_needs(needs, begun, changing, !request.skips_saves && begun.cluster_version >= 4);
  if (needs.change.after.search_server != layout_of(before, *pool).search_server)
    needs.next_search_server = needs.change.after.search_server;
}

OrMessage<PlanNeeds> needs_of_apply(const ApplyStart& start,
                                    const std::vector<OperatorRequest>& steps) {
  const ApplyContext context{
      .is_alone = !start.running.cluster.grouped(),
      .member = start.member,
      .reloaded_members = {start.reloaded_members.begin(), start.reloaded_members.end()}};
  PlanSimulator simulator(start.map, context, {});
  PlanNeeds plan;
  std::set<std::string> dns_pools;
  for (const config::PoolSettings& pool : start.next.pools) {
    if (pool.resolve == config::Resolve::kAll) dns_pools.insert(pool.name);
    if (!start.reloads) continue;
    const bool is_in_map = start.map.find_pool(pool.name) != nullptr;
    if (is_in_map) simulator.load_keys(pool);
    if (!is_in_map && pool.discovery == config::Discovery::kNone) {
      const cluster::DefinePool seed = seed_of(pool, start.next.cluster);
      if (!context.is_alone) simulator.create(seed);
      add_new_pool_needs(plan, seed);
    } else if (const config::PoolSettings* running = start.running.find_pool(pool.name)) {
      add_reload_needs(plan, start, *running, pool);
    }
  }
  for (OperatorRequest step : steps) {
    const cluster::ClusterMap& map = simulator.map();
    const cluster::Pool* pool = map.find_pool(step.pool);
    const bool rewrites = step.action == kReencryptAction;
    if (pool == nullptr || !(has_needs(step.action) || rewrites || step.action == "pool rule add" ||
                             step.action == "pool rule remove")) {
      return base::Failure{std::string("this is no plan of quorate apply")};
    }
    step.dry_run = true;
    step.is_alone = context.is_alone;
    step.dns_pools = dns_pools;
    if (rewrites) {
      add_rewrite_needs(plan, map, *pool, !step.skips_saves);
    } else if (const auto command = plan_operator_command(step, map, {}); command.ok()) {
      plan.add_step(step, command.value(), map);
    }
    simulator.add(std::move(step), {});
  }
  if (const auto whole = simulator.finish(); !whole.ok()) return base::Failure{whole.error()};
  // A server that an earlier step makes free still has its keys. Its own step inspects it.
  std::erase_if(plan.inspected, [&](const InspectedServer& one) {
    const std::string& address = one.map->backends.at(one.serial).spec.address;
    const auto is_in_use = [&](const auto& other) {
      return other.first != one.serial && other.second.spec.address == address &&
             other.second.state != cluster::BackendState::kRemoved;
    };
    return std::ranges::any_of(start.map.backends, is_in_use);
  });
  return plan;
}

}  // namespace quorate::control
