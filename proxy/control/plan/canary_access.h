// CanaryAccess: decides how long the workers treat a drill as running, for its canaries.
//
// The access lasts kLastChecks longer than the drill's lease. So a drill that was stopped can still
// look for its writes, and can delete its keys. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "consensus/base/time.h"
#include "proxy/control/plan/running_drill.h"
#include "proxy/relay/shared/drill_plan.h"

namespace quorate::control {

class CanaryAccess {
 public:
  static constexpr std::chrono::seconds kLastChecks{60};

  /// Returns true if the workers need plan() anew. `running` is the drill of the current map.
  /// `has_finished` says that the last drill was ended by its command, which deletes the keys.
  bool update(const std::optional<RunningDrill>& running, bool has_finished, base::WallTime now);
  const relay::DrillPlan& plan() const { return plan_; }

 private:
  relay::DrillPlan plan_;
  uint64_t number_ = 0;
  base::WallTime
      expires_{};  ///< the lease's end by this proxy's own count, for a map that stands still
  base::WallTime last_running_{};
  base::WallTime older_keys_until_{};  ///< of the drills before number_
};

}  // namespace quorate::control
