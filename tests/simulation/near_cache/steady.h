// One client reads a key that never changes, at a steady rate, through one worker. The seed chooses
// the rate, the gaps, the command and the server's version. All commands at the server are counted:
// - With the default settings, a cached key costs at most 1.1 for each read.
// - With the guide's settings for sidecars, 90 % of three reads a second are hits.
// - Without reads, the worker sends nothing, and has no timer.
#pragma once

#include <cstdint>

namespace quorate::near_cache_simulation {

/// Throws kit::Violation.
void check_steady_reads(uint64_t seed);

}  // namespace quorate::near_cache_simulation
