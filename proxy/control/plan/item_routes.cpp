#include "proxy/control/plan/item_routes.h"

#include <utility>
#include <vector>

namespace quorate::control {

std::shared_ptr<const relay::ItemRoutes> item_routes_of(
    const cluster::ClusterMap& map, const cluster::Pool& pool,
    const std::map<cluster::BackendSerial, cluster::BackendId>& ids) {
  if (!pool.migration || pool.migration->state == cluster::MigrationState::kCancelling)
    return nullptr;
  const cluster::Migration& migration = *pool.migration;
  const auto place = [&](const cluster::MigrationRing& ring) {
    relay::ItemRoutes::Ring placed;
    std::vector<ring::RingNode> nodes;
    for (const cluster::MigrationNode& node : ring.nodes) {
      nodes.push_back({.name = node.name, .weight = node.weight});
      placed.nodes.push_back(ids.at(cluster::server_of_node(map, pool, node.holder)->serial));
    }
    placed.placement = ring::Placement::build(ring.placement, nodes);
    return placed;
  };
  relay::ItemRoutes routes{.from = place(cluster::ring_of(map, pool)),
                           .to = place(migration.other),
                           .is_cut_over = !migration.is_before_cutover()};
  if (routes.is_cut_over) {
    std::swap(routes.from, routes.to);
  } else if (migration.has_copies && migration.runner != cluster::SessionId{}) {
    routes.attempt = static_cast<uint32_t>(migration.epoch);
  }
  return std::make_shared<const relay::ItemRoutes>(std::move(routes));
}

}  // namespace quorate::control
