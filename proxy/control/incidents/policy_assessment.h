// The incidents of compression and encryption: a key that this proxy lacks, stored values that
// cannot be decoded, and a rollout that waits. Pure; assess() calls it.
#pragma once

#include <vector>

#include "proxy/control/incidents/situation.h"

namespace quorate::control {

/// Appends the pool's findings.
void assess_policies(const Situation& situation, const relay::PoolPlan& pool,
                     std::vector<Finding>& findings);

}  // namespace quorate::control
