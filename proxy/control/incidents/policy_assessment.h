// The incidents of key policies: a key that this proxy lacks, stored values that cannot be
// decoded, a rollout that waits, fills that are not kept, and a near cache that is off. Pure;
// assess() calls it.
#pragma once

#include <vector>

#include "proxy/control/incidents/situation.h"

namespace quorate::control {

/// Appends the pool's findings.
void assess_policies(const Situation& situation, const relay::PoolPlan& pool,
                     std::vector<Finding>& findings);

}  // namespace quorate::control
