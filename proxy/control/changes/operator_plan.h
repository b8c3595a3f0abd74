// What the planners of all operator commands share: finding things by an operator's names, and
// adding a checked change to a command. Pure.
#pragma once

#include <optional>
#include <string>

#include "consensus/base/result.h"
#include "proxy/control/changes/operator_command.h"

namespace quorate::control {

/// A value, or an error message for the operator.
template <class Value>
using OrMessage = base::Result<Value, std::string>;
/// An error message for the operator, or nullopt on success.
using PlanError = std::optional<std::string>;

/// An empty name stands for the only pool.
OrMessage<const cluster::Pool*> pool_named(const cluster::ClusterMap& map, const std::string& name);
/// Finds a backend by its name or its address, in any pool if `pool_name` is empty. Fails if
/// several backends match.
OrMessage<const cluster::Backend*> backend_named(const cluster::ClusterMap& map,
                                                 const std::string& pool_name,
                                                 const std::string& name);

/// Returns the name of the pool that has the keys with this prefix, by the rules of `spec`.
const std::string& pool_of_prefix(const cluster::PoolSpec& spec, const std::string& prefix);

/// Returns the change that leaves the pool as it is.
cluster::DefinePool definition_of(const cluster::ClusterMap& map, const cluster::Pool& pool);

/// Returns the map right after the command's last step.
cluster::ClusterMap map_after_steps(const OperatorCommand& command, const cluster::ClusterMap& map);
/// Returns the map as it will be when the command is done, new backends have joined, and its keys
/// have migrated.
cluster::ClusterMap map_after(const OperatorCommand& command, const cluster::ClusterMap& map);

/// Checks `change` against the map and adds it as a step, with its text and its consequences.
PlanError add_step(OperatorCommand& command, const cluster::ClusterMap& map,
                   const cluster::Change& change);

/// Returns true if the request may remove the server of a shard that persists most.
bool accepts_less_persistence(const OperatorRequest& request);
/// Makes `backend remove` the command that follows when the wait is over. Of the request's --force,
/// it keeps only accepts_less_persistence().
void remove_afterwards(OperatorCommand& command, const OperatorRequest& request,
                       const cluster::ClusterMap& map, const cluster::Backend& backend);

}  // namespace quorate::control
