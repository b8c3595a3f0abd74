#include "consensus/cluster/topology.h"

#include <algorithm>

#include "consensus/cluster/cluster_map.h"

namespace quorate::cluster {
namespace {

bool is_on_ring(const Backend& backend, const PoolSpec& spec) {
  switch (backend.state) {
    case BackendState::kUp: return true;
    case BackendState::kEjected:
      // The replicas of a quorum pool change by reconfiguration only.
      return spec.is_quorum() || spec.on_eject != OnEject::kRehash;
    case BackendState::kDraining: return spec.is_quorum();
    case BackendState::kJoining:
    case BackendState::kRemoved: return false;
  }
  return false;
}

BackendView view_of(const Backend& backend, const Backend& server, const PoolSpec& spec) {
  BackendView view;
  view.serial = backend.serial;
  view.server = server.serial;
  view.address = server.spec.address;
  view.incarnation = server.incarnation;
  view.state = backend.state;
  view.node = {.name = backend.spec.name,
               .weight = backend.spec.weight,
               .on_ring = is_on_ring(backend, spec),
               .zone = backend.spec.zone};
  view.refuses = backend.state == BackendState::kEjected && view.node.on_ring &&
                 &server == &backend && !spec.is_quorum();
  return view;
}

BackendView view_of(const ClusterMap& map, const Shard& shard, const PoolSpec& spec) {
  const Backend& primary = map.backends.at(shard.primary.backend);
  BackendView view = view_of(primary, primary, spec);
  view.node.name = shard.name;
  // The keys stay while the primary changes.
  if (primary.state == BackendState::kDraining || has_failover_target(map, shard)) {
    view.node.on_ring = primary.state != BackendState::kJoining;
    view.refuses = false;
  }
  return view;
}

std::vector<BackendView> nodes_of(const ClusterMap& map, const Pool& pool) {
  std::vector<BackendView> nodes;
  nodes.reserve(pool.shards.size());
  for (const Shard& shard : pool.shards) nodes.push_back(view_of(map, shard, pool.spec));
  if (!pool.shards.empty()) return nodes;
  std::map<BackendSerial, const Backend*> stand_ins;
  for (const auto& [serial, backend] : map.backends) {
    if (backend.stands_in_for != BackendSerial{}) stand_ins[backend.stands_in_for] = &backend;
  }
  for (const auto& [serial, backend] : map.backends) {
    if (backend.pool != pool.serial || backend.spec.spare) continue;
    if (backend.state == BackendState::kRemoved) continue;
    const auto stand_in = stand_ins.find(serial);
    const Backend& server = stand_in == stand_ins.end() ? backend : *stand_in->second;
    nodes.push_back(view_of(backend, server, pool.spec));
  }
  return nodes;
}

}  // namespace

PoolView view_of(const ClusterMap& map, const Pool& pool) {
  PoolView view{pool.serial, pool.spec.name, pool.epoch, pool.spec.placement, nodes_of(map, pool)};
  if (!pool.migration) return view;
  for (BackendView& one : view.nodes) {
    if (std::ranges::contains(pool.migration->off_ring, one.node.name))
      one.node.on_ring = one.refuses = false;
  }
  return view;
}

}  // namespace quorate::cluster
