// A pool's losses in the operator's words. The status, the incident, the log and `pool acknowledge`
// all use these functions, so that they agree. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

/// The folder of the files with lost writes, within a member's data_dir.
inline constexpr std::string_view kLostFolder = "lost";

/// Returns "takeover", "restart", "given up", "demotion" or "rejoin".
const char* cause_text(cluster::LossCause cause);
/// Returns what a failover has lost, such as "about 120 writes (5400 bytes)".
std::string loss_text(const cluster::Pool& pool, const cluster::Loss& loss);
/// Returns a line for each loss up to the number `last` that is an incident, the newest first.
/// REQUIRES: cluster version 4.
std::vector<std::string> unacknowledged_loss_lines(const cluster::Pool& pool, uint64_t last);
/// Returns the number of losses that are incidents, without those that the leader has not examined
/// yet. All that were dropped from the records count as one.
uint64_t count_unacknowledged_losses(const cluster::ClusterMap& map, const cluster::Pool& pool);

}  // namespace quorate::control
