#include "proxy/control/apply/plan_simulator.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "consensus/cluster/changes/rollout.h"
#include "proxy/control/apply/policy_steps.h"
#include "proxy/control/changes/planners.h"

namespace quorate::control {

namespace {

/// Lets all servers join that are not down, and gives each shard these servers as replicas in sync.
void finish_joins(cluster::ClusterMap& map) {
  for (auto& [serial, backend] : map.backends) {
    cluster::Pool& pool = map.pools.at(backend.pool);
    if (backend.state == cluster::BackendState::kJoining)
      backend.state = cluster::BackendState::kUp;
    if (backend.state != cluster::BackendState::kUp || !has_shard_replicas(pool.spec.consistency))
      continue;
    cluster::Shard& shard =
        *std::ranges::find(pool.shards, shard_name_of(backend.spec), &cluster::Shard::name);
    if (shard.primary.backend == serial) continue;
    const cluster::BackendSerial own = serial;
    auto replica =
        std::ranges::find(shard.replicas, own, [](const auto& one) { return one.server.backend; });
    if (replica == shard.replicas.end())
      replica = shard.replicas.insert(replica, {.server = {own}});
    replica->stage = cluster::ReplicaStage::kInSync;
  }
}

/// Removes the backend of OperatorCommand::then. A replica takes the place of a primary.
void finish_removal(cluster::ClusterMap& map, const OperatorRequest& removal) {
  const cluster::Backend& leaving = *backend_named(map, removal.pool, removal.name).value();
  map.backends.at(leaving.serial).state = cluster::BackendState::kRemoved;
  cluster::Pool& pool = map.pools.at(leaving.pool);
  for (cluster::Shard& shard : pool.shards) {
    const auto next = std::ranges::find(shard.replicas, cluster::ReplicaStage::kInSync,
                                        &cluster::ShardReplica::stage);
    if (shard.primary.backend == leaving.serial && next != shard.replicas.end())
      shard.primary = next->server;
    std::erase_if(shard.replicas, [&](const cluster::ShardReplica& one) {
      return one.server.backend == leaving.serial || one.server == shard.primary;
    });
    // By default, a shard that has become a pair needs only one copy.
    if (pool.spec.min_copies == 0 && cluster::servers_of(map, pool, shard).size() < 3)
      shard.min_copies = 1;
  }
}

/// Returns true if some keys of a pool that is no quorum pool are at another server afterwards.
bool gives_keys_other_owners(const cluster::ClusterMap& before, const cluster::ClusterMap& after,
                             const cluster::Pool& pool) {
  const cluster::Pool* next = after.find_pool(pool.spec.name);
  if (next == nullptr || pool.spec.is_quorum()) return false;
  const bool has_shards = !pool.shards.empty() || !next->shards.empty();
  const auto nodes_of = [has_shards](const cluster::ClusterMap& map, const cluster::Pool& one) {
    std::vector<std::tuple<std::string, std::string, uint32_t>> nodes;
    for (const cluster::BackendView& view : cluster::view_of(map, one).nodes) {
      if (view.node.on_ring)
        nodes.emplace_back(view.node.name, has_shards ? "" : view.address, view.node.weight);
    }
    return nodes;
  };
  auto was = nodes_of(before, pool);
  const auto is = nodes_of(after, *next);
  if (was.size() != 1 || is.size() != 1)
    return was != is || pool.spec.placement != next->spec.placement;
  return has_shards ? get<0>(was[0]) != get<0>(is[0]) : get<1>(was[0]) != get<1>(is[0]);
}

/// A drained backend is off the ring, but its keys would come back with `backend ready`.
bool removes_drained_keys(const cluster::ClusterMap& map, const cluster::Pool& pool,
                          const OperatorRequest& request) {
  const cluster::Backend* backend = map.find_backend(pool.serial, request.name);
  return request.action == "backend remove" && backend != nullptr && !backend->spec.spare &&
         backend->state == cluster::BackendState::kDraining && pool.shards.empty() &&
         !pool.spec.is_quorum();
}

}  // namespace

PlanSimulator::PlanSimulator(const cluster::ClusterMap& map, const ApplyContext& context,
                             std::vector<ApplyStep> steps)
    : first_map_(map), context_(context), map_(map), steps_(std::move(steps)) {
  finish_joins(map_);
}

void PlanSimulator::add(OperatorRequest request, std::set<std::string> needs) {
  if (!refusal_.empty()) return;
  const std::string line = "`" + command_line_of(request) + "`";
  if (context_.is_alone && needs_cluster(request)) {
    return refuse(line + " needs a cluster. Without one, apply the proxy's own file");
  }
  if (request.action == kReencryptAction) return add_rewrite(std::move(request));
  request.dry_run = true;
  request.is_alone = context_.is_alone;
  const bool cannot_migrate = request.no_migrate;
  request.no_migrate = cannot_migrate || context_.no_migrate;
  const auto planned = plan_operator_command(request, map_, {});
  if (!planned.ok()) return refuse(line + " would be refused: " + planned.error());
  const OperatorCommand& command = planned.value();
  cluster::ClusterMap after = map_after(command, map_);
  finish_joins(after);
  if (const auto removal = parse_operator_request(command.then)) finish_removal(after, *removal);

  const cluster::Pool& pool = *map_.find_pool(request.pool);
  if (request.action == kRolloutAction) cluster::end_rollout(after.pools.at(pool.serial).rollout);
  const std::vector<std::string>& sharded = pool.spec.placement.sharded_prefixes;
  if (const cluster::Pool* first = first_map_.find_pool(request.pool);
      command.migrates && first != nullptr && first->spec.placement.sharded_prefixes != sharded)
    request.planned_sharded_prefixes = sharded;
  const auto planned_now = plan_operator_command(request, first_map_, {});
  std::set<std::string>& awaited = awaited_[request.pool];
  needs.insert(awaited.begin(), awaited.end());
  ApplyStep step{
      .request = request,
      .text = command.text,
      .consequences = command.consequences,
      .fingerprint = fingerprint_of(map_),
      .needs = {request.pool, std::move(needs)},
      .changes_ring = command.migrates || gives_keys_other_owners(map_, after, pool),
      .migrates = command.migrates,
      .stores_plaintext = command.stores_plaintext,
      .removes_pool = !command.removed_pool.empty(),
      .is_valid_now = planned_now.ok() && planned_now.value().migrates == command.migrates};
  step.request.no_migrate =
      cannot_migrate || (context_.no_migrate && (step.changes_ring || command.hides_keys));
  step.hides_keys =
      (step.changes_ring && !step.migrates) || removes_drained_keys(map_, pool, request);
  if (!request.prefix.empty()) {
    step.hides_keys = pool_of_prefix(pool.spec, request.prefix) !=
                      pool_of_prefix(after.find_pool(request.pool)->spec, request.prefix);
  }
  // The commands of a quorum pool wait by themselves, as long as that can help.
  if (!request.address.empty() && !pool.spec.is_quorum()) {
    awaited.insert(request.address);
    awaited.insert(request.shard_replicas.begin(), request.shard_replicas.end());
  }
  steps_.push_back(std::move(step));
  map_ = std::move(after);
}

void PlanSimulator::add_rewrite(OperatorRequest request) {
  const std::string name = request.pool;
  if (!trusts_servers(map_.find_pool(name)->spec.consistency)) {
    return refuse("pool " + name + ": this change needs all values to be rewritten, and " +
                  cluster::kNoRewriteOfByzantine);
  }
  steps_.push_back({.request = std::move(request),
                    .text = "pool " + name + ": rewrite the values that are in a former form",
                    .consequences = {"reads every listed key; clients go on meanwhile"},
                    .fingerprint = fingerprint_of(map_),
                    .needs = {name, awaited_[name]}});
  map_.pools.at(map_.find_pool(name)->serial).rollout.state = cluster::RolloutState::kRewritten;
}

void PlanSimulator::load_keys(const config::PoolSettings& pool) {
  const cluster::PoolSerial serial = map_.find_pool(pool.name)->serial;
  for (auto& [id, session] : map_.sessions) {
    const std::string name(name_of(map_, session.member));
    if (name != context_.member && !context_.reloaded_members.contains(name)) continue;
    session.has_named_keys = true;
    auto keys = std::ranges::find(session.keys, serial, &cluster::PoolKeys::pool);
    if (keys == session.keys.end()) keys = session.keys.insert(keys, {serial, {}});
    // The proxy forgets each key that neither its file nor the map has.
    std::erase_if(keys->ids, [&](cluster::KeyId one) {
      return !std::ranges::contains(map_.pools.at(serial).spec.policies.key_ids, one);
    });
    for (const codec::Key& key : pool.available_keys()) keys->ids.push_back(key.id);
    keys->asked = pool.policies().prefixes;
    keys->asked_except = pool.encrypt_except;
  }
}

void PlanSimulator::create(cluster::DefinePool seed) {
  for (const cluster::BackendSpec& backend : seed.backends) await(seed.spec.name, backend.address);
  // A pool of DNS names gets its backends from a lookup. They are no part of a fingerprint.
  if (seed.backends.empty()) seed.backends.push_back({.name = "@", .address = "@"});
  const std::string where = "pool " + seed.spec.name + ": ";
  const cluster::Change change(std::move(seed));
  if (const auto refusal = cluster::refusal_for(map_, change)) return refuse(where + refusal->text);
  static_cast<void>(cluster::apply(map_, map_.index + 1, change));
}

void PlanSimulator::await(const std::string& pool, const std::string& address) {
  awaited_[pool].insert(address);
}

void PlanSimulator::refuse(const std::string& why) {
  if (refusal_.empty()) refusal_ = why;
}

OrMessage<ApplyPlan> PlanSimulator::finish() {
  if (!refusal_.empty()) return base::Failure{refusal_};
  ApplyPlan plan{std::move(steps_), fingerprint_of(map_), {}};
  for (auto& [pool, addresses] : awaited_) plan.results.push_back({pool, std::move(addresses)});
  return plan;
}

}  // namespace quorate::control
