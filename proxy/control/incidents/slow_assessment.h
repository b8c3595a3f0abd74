// The incidents about slow pools. They rest on the very numbers that the status shows, so it never
// says "All is well" above a p99 of a second. Pure.
#pragma once

#include <vector>

namespace quorate::control {

struct Finding;
struct Situation;

/// Appends a finding for each slow pool of this proxy. REQUIRES: `findings` has those of the pools.
void assess_slow_pools(const Situation& situation, std::vector<Finding>& findings);
/// Appends a finding for a slow proxy that no link state tells of: its stats may be older, and a
/// cluster below version 3 has no link states. REQUIRES: `findings` has all others.
void assess_slow_proxy(const Situation& situation, std::vector<Finding>& findings);

}  // namespace quorate::control
