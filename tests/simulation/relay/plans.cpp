#include "tests/simulation/relay/plans.h"

#include <algorithm>

namespace quorate::simulation {

using namespace std::chrono_literals;

relay::PoolPlan default_settings(cluster::Protocol protocol) {
  relay::PoolPlan plan;
  plan.name = "pool";
  plan.protocol = protocol;
  plan.limits.request_timeout = 2s;
  return plan;
}

std::shared_ptr<const relay::ServingPlan> make_plan(const relay::PoolPlan& settings,
                                                    const std::vector<BackendSpec>& backends) {
  static uint64_t version = 0;
  auto plan = std::make_shared<relay::ServingPlan>();
  auto pool = std::make_shared<relay::PoolPlan>(settings);
  plan->epoch = ++version;
  if (pool->epoch == 0) pool->epoch = 1;
  std::vector<ring::RingNode> nodes;
  const auto member_count = std::ranges::count(backends, true, &BackendSpec::is_member);
  for (const BackendSpec& spec : backends) {
    auto backend = std::make_shared<relay::BackendPlan>();
    backend->id = static_cast<cluster::BackendId>(spec.letter - 'A');
    backend->serial = cluster::BackendSerial{backend->id + 1};
    backend->name = backend->label = backend->host = std::string(1, spec.letter);
    backend->reuses = spec.reuses;
    backend->port = 1;
    backend->user = spec.user;
    backend->password = spec.password;
    backend->database = spec.database;
    backend->state = spec.ejected ? cluster::BackendState::kEjected : cluster::BackendState::kUp;
    backend->run_id = spec.run_id;
    if (plan->backends.size() <= backend->id) plan->backends.resize(backend->id + 1);
    plan->backends[backend->id] = backend;
    if (!spec.is_member) continue;
    pool->nodes.push_back(backend->id);
    if (spec.on_ring) pool->holders.insert(backend->id);
    // fnv1a_64 of "a", "b", "c", "d" modulo 4 is 0, 1, 2, 3: three backends share four slots.
    const bool takes_two = member_count == 3 && nodes.size() == 2;
    nodes.push_back({.name = spec.shard.empty() ? backend->label : spec.shard,
                     .weight = takes_two ? 2u : 1u,
                     .on_ring = spec.on_ring,
                     .zone = {}});
  }
  ring::PlacementSpec spec{.hash = ring::HashKind::kFnv1a_64,
                           .distribution = ring::Distribution::kModula,
                           .hash_tag = "{}"};
  if (!settings.placement.spec().shards_all_keys()) spec = settings.placement.spec();
  ASSERT(!ring::problem_with(spec, nodes));
  pool->placement = ring::Placement::build(spec, nodes);
  const auto has_stand_in = [](const BackendSpec& one) { return one.ejected && !one.on_ring; };
  if (pool->replays_deletes() && std::ranges::any_of(backends, has_stand_in)) {
    for (ring::RingNode& node : nodes) node.on_ring = true;
    pool->home_nodes = pool->nodes;
    pool->home_placement = ring::Placement::build(spec, nodes);
  }
  plan->pools.push_back(std::move(pool));
  return plan;
}

}  // namespace quorate::simulation
