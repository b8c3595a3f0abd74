// Finds what a change of a pool's ring has left to do: a migration that does not advance, and
// orphaned keys. Both come from the map, so every proxy reports them. Called by assess(). Pure.
#pragma once

#include <optional>

#include "proxy/control/incidents/situation.h"

namespace quorate::control {

std::optional<Finding> assess_migration(const Situation& situation, const cluster::Pool& pool);
std::optional<Finding> assess_orphans(const Situation& situation, const cluster::Pool& pool);

}  // namespace quorate::control
