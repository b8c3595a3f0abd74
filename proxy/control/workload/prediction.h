// The lines of a plan that say what a change would do to the observed traffic. `quorate apply` and
// the proxy's ChangeApi call it. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "proxy/config/settings.h"
#include "proxy/control/apply/apply_plan.h"
#include "proxy/control/workload/conflicts.h"
#include "proxy/control/workload/fleet_workload.h"

namespace quorate::control {

/// By the pool's name.
using PoolLayouts = std::map<std::string, PoolLayout>;

PoolLayouts layouts_in(const cluster::ClusterMap& map);
/// Returns the layouts before and after `quorate apply`.
std::pair<PoolLayouts, PoolLayouts> layouts_of_plan(const ApplyPlan& plan,
                                                    const config::Settings& file,
                                                    const cluster::ClusterMap& map,
                                                    const ApplyContext& context);
/// Returns false if the change needs no look at the traffic.
bool may_refuse(const PoolLayouts& before, const PoolLayouts& after);

struct Prediction {
  std::vector<std::string> lines{};  ///< they have client data
  bool has_refusals = false;         ///< other than those that `file` accepts
};

inline constexpr const char* kWouldRefuse =
    "the change would refuse commands that applications send. quorate advise prints settings that "
    "work for them; --allow-refusals does it anyway";

Prediction predict(const FleetWorkload& workload, const PoolLayouts& before,
                   const PoolLayouts& after, const config::Settings& file);

}  // namespace quorate::control
