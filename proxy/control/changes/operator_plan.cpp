#include "proxy/control/changes/operator_plan.h"

#include <algorithm>
#include <variant>
#include <vector>

#include "consensus/cluster/changes/saves.h"
#include "proxy/common/json_fields.h"
#include "proxy/control/changes/consequences.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

OrMessage<const cluster::Pool*> pool_named(const cluster::ClusterMap& map,
                                           const std::string& name) {
  if (name.empty() && map.pools.size() == 1) return &map.pools.begin()->second;
  const cluster::Pool* pool = map.find_pool(name);
  if (pool != nullptr) return pool;
  std::string known;
  for (const auto& [serial, one] : map.pools) known += (known.empty() ? "" : ", ") + one.spec.name;
  return base::Failure{(name.empty() ? std::string("which pool? Name it with --pool.")
                                     : "there is no pool \"" + name + "\".") +
                       " Known pools: " + (known.empty() ? "none" : known)};
}

OrMessage<const cluster::Backend*> backend_named(const cluster::ClusterMap& map,
                                                 const std::string& pool_name,
                                                 const std::string& name) {
  if (!pool_name.empty() && map.find_pool(pool_name) == nullptr) {
    return base::Failure{"there is no pool \"" + pool_name + "\""};
  }
  std::vector<const cluster::Backend*> found;
  std::vector<const cluster::Backend*> by_short_name;  // as `quorate status` shows a long DNS name
  for (const auto& [serial, backend] : map.backends) {
    const bool in_pool = pool_name.empty() || map.pools.at(backend.pool).spec.name == pool_name;
    if (!in_pool || backend.state == cluster::BackendState::kRemoved) continue;
    if (backend.spec.name == name || backend.spec.address == name) found.push_back(&backend);
    const std::string& address = backend.spec.address;
    if (address.size() > kLongestWholeAddress && address.starts_with(name + "."))
      by_short_name.push_back(&backend);
  }
  if (found.empty() && by_short_name.size() == 1) return by_short_name.front();
  // After `pool adopt`, one backend's address may be the name of another one in its pool.
  if (found.size() == 2 && found[0]->pool == found[1]->pool) {
    std::erase_if(found, [&](const cluster::Backend* one) { return one->spec.address != name; });
  }
  if (found.size() == 1) return found.front();
  if (found.empty()) return base::Failure{"there is no backend \"" + name + "\""};
  return base::Failure{"\"" + name + "\" matches " + std::to_string(found.size()) +
                       " backends: give --pool and the backend's name in that pool"};
}

const std::string& pool_of_prefix(const cluster::PoolSpec& spec, const std::string& prefix) {
  const cluster::PrefixRule* rule = cluster::rule_for(spec.prefixes, prefix);
  return rule != nullptr && !rule->pool.empty() ? rule->pool : spec.name;
}

cluster::DefinePool definition_of(const cluster::ClusterMap& map, const cluster::Pool& pool) {
  cluster::DefinePool definition{.spec = pool.spec, .backends = {}};
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool == pool.serial && backend.state != cluster::BackendState::kRemoved) {
      definition.backends.push_back(backend.spec);
    }
  }
  return definition;
}

cluster::ClusterMap map_after_steps(const OperatorCommand& command,
                                    const cluster::ClusterMap& map) {
  cluster::ClusterMap after = map;
  for (const group::Request& step : command.steps) {
    const auto* change = std::get_if<cluster::Change>(&step);
    if (change != nullptr) static_cast<void>(cluster::apply(after, after.index + 1, *change));
  }
  return after;
}

cluster::ClusterMap map_after(const OperatorCommand& command, const cluster::ClusterMap& map) {
  cluster::ClusterMap after = map_after_steps(command, map);
  for (auto& [serial, backend] : after.backends) {
    if (map.backends.contains(serial) || backend.state != cluster::BackendState::kJoining) continue;
    backend.state = cluster::BackendState::kUp;
    ++after.pools.at(backend.pool).epoch;  // the builder makes a new ring only for a new epoch
  }
  if (command.awaits.none) {
    cluster::Pool& left = after.pools.at(after.find_pool(command.pool)->serial);
    left.spec.is_becoming_none = false;
    left.spec.consistency = cluster::Consistency::kNone;
    for (cluster::Shard& shard : left.shards) shard.replicas.clear();
  }
  const cluster::Pool* pool = command.migrates ? after.find_pool(command.pool) : nullptr;
  if (pool != nullptr && pool->migration) {
    after.epoch = std::max(after.epoch, pool->epoch);
    cluster::complete_migration(after, pool->serial);
  }
  return after;
}

PlanError add_step(OperatorCommand& command, const cluster::ClusterMap& map,
                   const cluster::Change& change) {
  if (const auto refusal = cluster::refusal_for(map, change)) {
    const bool can_force = refusal->kind == cluster::RefusalKind::kFloor &&
                           !std::holds_alternative<cluster::DefinePool>(change);
    return can_force ? "refused: " + refusal->text + "; --force does it anyway" : refusal->text;
  }
  if (const auto* drain = std::get_if<cluster::DrainBackend>(&change)) {
    const auto overridden = cluster::refusal_for(map, cluster::DrainBackend{drain->backend});
    if (overridden) command.consequences.push_back(overridden->text);
  }
  command.text = cluster::describe(map, change);
  command.steps.emplace_back(change);
  cluster::ClusterMap after = map;
  if (!cluster::apply(after, after.index + 1, change)) return std::nullopt;
  for (const auto& [serial, pool] : map.pools) {
    if (!pool.spec.is_quorum()) {
      const auto line = command.dry_run ? describe_moved_keys(map, after, serial) : std::nullopt;
      if (line) command.consequences.push_back(*line);
    } else if (const auto line = describe_copies(map, after, pool)) {
      command.moves_slots_of = pool.spec.name;
      command.consequences.push_back(*line);
    }
  }
  return std::nullopt;
}

bool accepts_less_persistence(const OperatorRequest& request) {
  return request.force || request.texts.contains("persistence");
}

void remove_afterwards(OperatorCommand& command, const OperatorRequest& request,
                       const cluster::ClusterMap& map, const cluster::Backend& backend) {
  OperatorRequest removal{.action = "backend remove",
                          .pool = map.pools.at(backend.pool).spec.name,
                          .name = backend.spec.name};
  if (accepts_less_persistence(request) && has_files(cluster::least_persistence(map, backend)))
    removal.texts["persistence"] = "any";
  // This command has asked for its own save: see save_before_removal().
  if (request.texts.contains("save")) removal.texts["save"] = "requested";
  command.then = common::write_json(removal);
}

}  // namespace quorate::control
