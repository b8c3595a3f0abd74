// Turns an operator's change of a ring into a migration (consensus/cluster/migration.h). The other
// planners plan the change as if no key moved; this file replaces their steps. Pure.
#pragma once

#include <optional>

#include "proxy/control/changes/operator_plan.h"

namespace quorate::control {

/// Returns true if the keys would migrate if the request changed the pool's ring.
bool migrates_keys(const OperatorRequest& request, const cluster::ClusterMap& map,
                   const cluster::Pool& pool);

/// Returns `command`, as a migration if it changes a ring whose keys migrate. Fails if it would
/// hide keys without the request's consent.
OrMessage<OperatorCommand> with_migration(OperatorCommand command, const OperatorRequest& request,
                                          const cluster::ClusterMap& map);

/// Returns a command that cancels a migration, if the request removes the node that this adds.
std::optional<OperatorCommand> plan_removal_of_new_node(const OperatorRequest& request,
                                                        const cluster::ClusterMap& map);

}  // namespace quorate::control
