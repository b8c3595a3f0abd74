// Plans `pool rule add` and `pool rule remove`, which change the prefix rules of a pool. Pure.
#pragma once

#include "proxy/control/changes/operator_plan.h"

namespace quorate::control {

/// Adds the rule, or replaces the rule that has the same prefix.
OrMessage<OperatorCommand> plan_rule_addition(const OperatorRequest& request,
                                              const cluster::ClusterMap& map);
OrMessage<OperatorCommand> plan_rule_removal(const OperatorRequest& request,
                                             const cluster::ClusterMap& map);

}  // namespace quorate::control
