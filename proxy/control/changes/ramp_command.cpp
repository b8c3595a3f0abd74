// "backend ramp": one of the steps in which `quorate backend add --over` brings a backend in. Pure.
//
// A weight is a whole number, so the first step makes the pool's weights finer: ten times each
// weight, at a tenth of the points for each unit, is the same ring. The new backend then grows by
// tenths. The last step makes the weights coarse again. Keys move only to the new backend.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "proxy/config/address.h"
#include "proxy/config/settings.h"
#include "proxy/control/changes/consequences.h"
#include "proxy/control/changes/planners.h"

namespace quorate::control {

namespace {

/// The pool has finer weights exactly while it has a tenth of these points.
uint32_t usual_points() { return config::PoolSettings().points; }

void make_weights_finer(cluster::DefinePool& pool) {
  pool.spec.placement.points /= kRampSteps;
  for (cluster::BackendSpec& backend : pool.backends) backend.weight *= kRampSteps;
}

/// Does nothing while another backend is on its way, too.
void make_weights_coarse(cluster::DefinePool& pool) {
  if (std::ranges::any_of(pool.backends,
                          [](const auto& one) { return one.weight % kRampSteps != 0; })) {
    return;
  }
  pool.spec.placement.points *= kRampSteps;
  for (cluster::BackendSpec& backend : pool.backends) backend.weight /= kRampSteps;
}

PlanError refusal_for_ramp(const cluster::Pool& pool, uint32_t weight, uint32_t step) {
  const ring::PlacementSpec& placement = pool.spec.placement;
  if (pool.spec.is_quorum() || !pool.shards.empty()) {
    return "--over is for pools without copies; a quorum pool moves the data with its keys anyway";
  }
  if (placement.distribution != ring::Distribution::kRing ||
      (placement.points != usual_points() && placement.points != usual_points() / kRampSteps)) {
    return "--over needs distribution \"ring\" with the default points";
  }
  const uint32_t heaviest = ring::max_weight(placement.distribution) / kRampSteps;
  if (weight < 1 || weight > heaviest)
    return fmt::format("--over needs a weight of 1 to {}", heaviest);
  if (step > kRampSteps) return "there is no such step";
  return std::nullopt;
}

}  // namespace

OrMessage<OperatorCommand> plan_ramp_step(const OperatorRequest& request,
                                          const cluster::ClusterMap& map,
                                          const cluster::Pool& pool) {
  const auto address = config::parse_address(request.address);
  if (!address.ok()) return base::Failure{address.error()};
  const uint32_t weight = request.number_or("weight", 1);
  const uint32_t step = request.number_or("step", 0);
  if (auto why = refusal_for_ramp(pool, weight, step)) return base::Failure{std::move(*why)};
  const std::string where = address.value().text();
  const std::string name = request.name.empty() ? where : request.name;
  const cluster::Backend* known = map.find_backend(pool.serial, name);
  const bool is_fine = pool.spec.placement.points != usual_points();
  if (known != nullptr && (known->spec.address != where || (!is_fine && step < kRampSteps))) {
    return base::Failure{pool.spec.name + "/" + name + " already exists"};
  }
  if (known == nullptr && step > 1) return base::Failure{"there is no backend \"" + name + "\""};

  cluster::DefinePool next = definition_of(map, pool);
  if (!is_fine) make_weights_finer(next);
  if (known == nullptr)
    next.backends.push_back({.name = name, .address = where, .zone = request.zone});
  uint32_t& own = std::ranges::find(next.backends, name, &cluster::BackendSpec::name)->weight;
  const uint32_t tenths = step == 0 ? kRampSteps : step;
  own = std::max(own, weight * tenths);
  const uint32_t percent = 100 / kRampSteps * own / weight;
  if (tenths == kRampSteps) make_weights_coarse(next);

  OperatorCommand command{.pool = pool.spec.name};
  if (auto why = add_step(command, map, next)) return base::Failure{std::move(*why)};
  command.dry_run = request.dry_run || step == 0;
  command.text = fmt::format("{}/{} has {} % of its weight", command.pool, name, percent);
  if (step != 0) return command;
  command.text = fmt::format("add backend {}/{} in {} steps", command.pool, name, kRampSteps);
  if (auto line = describe_moved_keys(map, map_after(command, map), pool.serial)) {
    command.consequences.push_back(std::move(*line));
  }
  command.consequences.emplace_back(
      "until the last step, all weights of the pool read ten times higher; that moves no key");
  return command;
}

}  // namespace quorate::control
