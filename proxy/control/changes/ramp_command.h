// "backend ramp": one of the steps in which `quorate backend add --over` brings a backend in. Pure.
//
// A weight is a whole number, so the first step makes the pool's weights finer: ten times each
// weight, at a tenth of the points for each unit, is the same ring. The new backend then grows by
// tenths. The last step makes the weights coarse again. Keys move only to the new backend.
#pragma once

#include <cstdint>

#include "proxy/control/changes/operator_plan.h"

namespace quorate::control {

inline constexpr uint32_t kRampSteps = 10;

/// The request is that of "backend add", with a "step" from 1 to kRampSteps. A step may be
/// repeated. Step 0 is the plan of all steps, and changes nothing.
OrMessage<OperatorCommand> plan_ramp_step(const OperatorRequest& request,
                                          const cluster::ClusterMap& map);

}  // namespace quorate::control
