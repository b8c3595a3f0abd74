// Where a key lives, and what becomes of the key if one of its servers dies. Pure.
//
// The answer comes from the placement that the workers use. A death is tried on a copy of the
// cluster map, so the answer is that of a real ejection.
#pragma once

#include <string>
#include <string_view>

#include "consensus/cluster/cluster_map.h"
#include "proxy/control/shards/shard_report.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

/// Returns the JSON of /api/v1/where for a key that a client of `asked` names. A server in
/// `failing` counts as gone, also if no leader has ejected it.
/// REQUIRES: `plan` was built from `map`, and `asked` belongs to `plan`.
std::string where_json(const relay::ServingPlan& plan, const cluster::ClusterMap& map,
                       const Failing& failing, const relay::PoolPlan& asked, std::string_view key);

}  // namespace quorate::control
