// Formats the pools of /api/v1/top, with advice on their hot keys. The keys are hostile bytes.
// Pure.
#pragma once

#include <vector>

#include "proxy/admin/traffic_replies.h"
#include "proxy/control/metrics/recent_stats.h"
#include "proxy/control/metrics/top.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

/// Returns the pools of the plan, and then those that only other proxies in `traffic` serve. The
/// counts since the start and the advice come from `recent` and `top`, which are this proxy's. The
/// names of keys are left out unless `with_keys` is set.
std::vector<admin::TopPoolReply> top_pools(const relay::ServingPlan& plan, const Traffic& traffic,
                                           const RecentStats& recent, const Top& top,
                                           bool with_keys);

}  // namespace quorate::control
