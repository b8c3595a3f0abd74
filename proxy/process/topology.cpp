#include "proxy/process/topology.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/cluster/canary_keys.h"
#include "proxy/drill/running_drill.h"

namespace quorate::process {

namespace {

/// Returns true if a drill has begun or ended. `plan` remembers how long its keys may live.
bool note_drill(const cluster::ClusterMap& map, relay::DrillPlan& plan) {
  const auto running = drill::running_drill(map);
  const std::string secret = running ? drill::secret_text(running->secret) : "";
  if (running) {
    // The canaries watch a key for as long as the drill may take, and may write it at the very end.
    const std::chrono::milliseconds last_watch(2 * running->ends_ms - running->began_ms);
    plan.keys_until =
        std::max<base::WallTime>(plan.keys_until, last_watch + cluster::kSpareCanaryLife);
  }
  return std::exchange(plan.secret, secret) != secret;
}

}  // namespace

bool Topology::set_map(std::shared_ptr<const cluster::ClusterMap> next) {
  const auto before = std::exchange(map_, std::move(next));
  const bool has_drill_changed = note_drill(*map_, drill_);
  // The plan does not depend on members. Sessions matter only as owners of slots.
  return has_drill_changed || before->pools != map_->pools || before->backends != map_->backends ||
         before->rules != map_->rules || (before->sessions != map_->sessions && has_replicas());
}

void Topology::build_plan(const config::Settings& settings,
                          const std::map<std::string, control::FoundServers>& found,
                          cluster::SessionId session) {
  plan_ = builder_.build(settings, *map_, found, session, drill_);
}

bool Topology::has_replicas() const {
  return std::ranges::any_of(map_->pools,
                             [](const auto& entry) { return entry.second.rules.versioned(); });
}

const relay::BackendPlan* Topology::find_backend(cluster::BackendId id) const {
  return id < plan_->backends.size() ? plan_->backends[id].get() : nullptr;
}

std::optional<cluster::BackendId> Topology::backend_of(cluster::BackendSerial serial) const {
  for (const auto& backend : plan_->backends) {
    if (backend != nullptr && backend->serial == serial) return backend->id;
  }
  return std::nullopt;
}

std::string Topology::label_of(cluster::BackendId id) const {
  const relay::BackendPlan* backend = find_backend(id);
  return backend != nullptr ? backend->label : "?";
}

std::string Topology::pool_of(cluster::BackendId id) const {
  const relay::BackendPlan* backend = find_backend(id);
  return backend != nullptr ? plan_->pools[backend->pool]->name : "?";
}

member::Standing Topology::standing(const member::Membership& membership) const {
  member::Standing result = membership.standing();
  result.applied = std::max(result.applied, map_->index);
  return result;
}

}  // namespace quorate::process
