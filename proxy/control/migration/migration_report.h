// A migration in the operator's words. The status page, the incidents and the metrics all use these
// functions, so that they agree. They read only the map, so every proxy says the same. Pure.
#pragma once

#include <optional>
#include <string>

#include "consensus/cluster/cluster_map.h"
#include "proxy/admin/status_reply.h"

namespace quorate::control {

std::optional<admin::MigrationReply> running_migration(const cluster::ClusterMap& map,
                                                       const cluster::Pool& pool);
std::optional<admin::MigrationReply> last_migration(const cluster::Pool& pool);

/// Returns true if a migration adds or removes the backend's node, and the node owns no keys now.
bool is_off_ring(const cluster::ClusterMap& map, const cluster::Backend& backend);

/// Returns the metrics of migrations and of orphaned keys.
std::string render_migration_metrics(const cluster::ClusterMap& map);

}  // namespace quorate::control
