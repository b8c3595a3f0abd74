// Formats /api/v1/top. Pure.
#pragma once

#include <string>

#include "proxy/control/metrics/recent_stats.h"
#include "proxy/control/metrics/top.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

/// The names of keys are left out unless `with_keys` is set.
std::string top_json(const relay::ServingPlan& plan, const RecentStats& recent, const Top& top,
                     bool with_keys);

}  // namespace quorate::control
