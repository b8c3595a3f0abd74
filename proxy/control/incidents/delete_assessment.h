// The incident `deletes_kept`: servers have missed deletes, and have not got them yet. Pure.
#pragma once

#include <optional>

#include "proxy/control/incidents/situation.h"

namespace quorate::control {

std::optional<Finding> assess_kept_deletes(const Situation& situation, const relay::PoolPlan& pool);

}  // namespace quorate::control
