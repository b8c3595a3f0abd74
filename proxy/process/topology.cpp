#include "proxy/process/topology.h"

#include <algorithm>
#include <utility>

#include "proxy/io/log.h"

namespace quorate::process {

namespace {

void log_map_changes(const cluster::ClusterMap& before, const cluster::ClusterMap& after) {
  for (const auto& [serial, backend] : after.backends) {
    const auto old = before.backends.find(serial);
    if (old == before.backends.end()) continue;
    const cluster::Pool& pool = after.pools.at(backend.pool);
    const bool known = !old->second.run_id.empty() && !backend.run_id.empty();
    if (known && old->second.run_id != backend.run_id) {
      io::log_info("backend has restarted", {{"pool", pool.rules.name},
                                             {"backend", backend.rules.address},
                                             {"run_id", backend.run_id}});
    }
    if (old->second.state == backend.state) continue;
    const bool ejected = backend.state == cluster::BackendState::kEjected;
    const bool back = backend.state == cluster::BackendState::kUp &&
                      old->second.state == cluster::BackendState::kEjected;
    const std::string event = ejected ? "backend ejected"
                              : back  ? "backend readmitted"
                                      : std::string("backend ") + to_string(backend.state);
    if (ejected) {
      io::log_warn(
          event,
          {{"pool", pool.rules.name}, {"backend", backend.rules.address}, {"epoch", pool.epoch}});
    } else {
      io::log_info(
          event,
          {{"pool", pool.rules.name}, {"backend", backend.rules.address}, {"epoch", pool.epoch}});
    }
  }
}

}  // namespace

bool Topology::set_map(std::shared_ptr<const cluster::ClusterMap> next) {
  const auto before = std::exchange(map_, std::move(next));
  log_map_changes(*before, *map_);
  // The plan does not depend on members. Sessions matter only as owners of slots.
  return before->pools != map_->pools || before->backends != map_->backends ||
         before->rules != map_->rules || (before->sessions != map_->sessions && has_replicas());
}

void Topology::build_plan(const config::Settings& settings,
                          const std::map<std::string, control::FoundServers>& found,
                          cluster::SessionId session) {
  plan_ = builder_.build(settings, *map_, found, session);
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
