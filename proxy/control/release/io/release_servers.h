// The work of `quorate pool release` at the servers. Each step looks at the server first, so the
// whole may be repeated after an interruption at any point. The calls block. Called by PoolRelease.
#pragma once

#include <atomic>
#include <string>
#include <vector>

#include "proxy/control/release/release_plan.h"

namespace quorate::control {

struct ReleaseReport {
  std::vector<std::string>
      problems{};  ///< each begins with the address of a server that is not released
  std::vector<std::string> notes{};  ///< what is left for the operator to do
  bool is_late = false;              ///< the time was over before the last shard
};

/// Changes nothing.
ReleaseReport check_release(const ReleasePlan& plan, const std::atomic<bool>& is_cancelled);
/// REQUIRES: the cluster has committed the step of the plan.
ReleaseReport release_servers(const ReleasePlan& plan, const std::atomic<bool>& is_cancelled);

}  // namespace quorate::control
