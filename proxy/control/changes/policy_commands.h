// Plans `quorate pool rollout`, which changes the key policies of a pool by one stage. The map
// decides which changes are safe. Pure. Called by plan_operator_command().
#pragma once

#include "proxy/control/changes/operator_plan.h"

namespace quorate::control {

inline constexpr const char* kRolloutAction = "pool rollout";

/// The request has the stage and the key ids in `texts`: "compress" or "encrypt", and "keys". A
/// request that changes nothing has no step, unless it forces the running rollout to its end.
OrMessage<OperatorCommand> plan_rollout(const OperatorRequest& request,
                                        const cluster::ClusterMap& map);

}  // namespace quorate::control
