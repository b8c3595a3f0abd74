// The planners of commands about shards, settings and rules. Called by plan_operator_command().
// Pure.
#pragma once

#include <optional>
#include <string>
#include "proxy/control/changes/operator_plan.h"

namespace quorate::control {

// shard_commands.cpp
/// Returns the plan of `backend <verb>`, or an error message. Returns nullopt if shards make no
/// difference to the request.
std::optional<OrMessage<OperatorCommand>> plan_shard_command(const std::string& verb,
                                                             const OperatorRequest& request,
                                                             const cluster::ClusterMap& map);

// settings_commands.cpp
/// Returns true if the request is a `pool set` that changes how keys are placed.
bool sets_placement(const OperatorRequest& request);
OrMessage<OperatorCommand> plan_placement(const OperatorRequest& request,
                                          const cluster::ClusterMap& map);

OrMessage<OperatorCommand> plan_backend_settings(const OperatorRequest& request,
                                                 const cluster::ClusterMap& map);

// prefix_commands.cpp
/// Adds the rule, or replaces the rule that has the same prefix.
OrMessage<OperatorCommand> plan_rule_addition(const OperatorRequest& request,
                                              const cluster::ClusterMap& map);
OrMessage<OperatorCommand> plan_rule_removal(const OperatorRequest& request,
                                             const cluster::ClusterMap& map);

}  // namespace quorate::control
