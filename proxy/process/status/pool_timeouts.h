// The settings of a pool that say how it meets a failure, for /api/v1/status. The plan of a drill
// needs them.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "proxy/process/status/pages.h"

namespace quorate::process {

/// Adds "timeouts" to the pool's `json`; also "reads" and "discovery", unless they are the default.
void describe_timeouts(const StatusPage& page, const relay::PoolPlan& pool,
                       nlohmann::ordered_json& json);

}  // namespace quorate::process
