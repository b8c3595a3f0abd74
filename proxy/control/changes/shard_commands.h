// Plans `quorate backend …` for pools with shards.
//
// A command on one server of a shard moves no key. A command that adds or removes a whole shard, or
// changes its weight, gives keys to other owners without their data: see
// OperatorCommand::hides_keys. Pure. Called by operator_command.cpp.
#pragma once

#include <optional>
#include <string>

#include "proxy/control/changes/operator_plan.h"

namespace quorate::control {

/// Returns the plan of `backend <verb>`, or an error message. Returns nullopt if shards make no
/// difference to the request.
std::optional<OrMessage<OperatorCommand>> plan_shard_command(const std::string& verb,
                                                             const OperatorRequest& request,
                                                             const cluster::ClusterMap& map);

}  // namespace quorate::control
