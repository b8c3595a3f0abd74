// Plans the commands that set what a file says about a ring or a server: `backend set`, and
// `pool set` with a hash, a distribution, a hash tag or points. Pure.
#pragma once

#include "proxy/control/changes/operator_plan.h"

namespace quorate::control {

/// Returns true if the request is a `pool set` that changes how keys are placed.
bool sets_placement(const OperatorRequest& request);
OrMessage<OperatorCommand> plan_placement(const OperatorRequest& request,
                                          const cluster::ClusterMap& map);

OrMessage<OperatorCommand> plan_backend_settings(const OperatorRequest& request,
                                                 const cluster::ClusterMap& map);

}  // namespace quorate::control
