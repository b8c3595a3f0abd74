// Looks up the names of a scenario in the fleet.
#pragma once

#include <optional>
#include <string>

#include "proxy/drill/plan/fleet_snapshot.h"
#include "proxy/drill/plan/scenario.h"

namespace quorate::cli {

/// Replaces the names of backends by their addresses. Returns nullopt, or a message that
/// names an unknown backend, zone, proxy or pool together with the nearest known one, or that
/// says why the targets cannot have this fault.
std::optional<std::string> resolve_targets(drill::Step& step, const drill::FleetSnapshot& fleet);
std::optional<std::string> resolve_targets(drill::Scenario& scenario,
                                           const drill::FleetSnapshot& fleet);

}  // namespace quorate::cli
