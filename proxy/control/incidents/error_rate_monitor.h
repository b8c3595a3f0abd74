// ErrorRateMonitor: notices a pool whose commands keep failing, although no other incident says so:
// its servers pass their health checks, but are too slow, drop connections, or answer with errors.
// So the incident list never says "All is well" while clients see errors for long. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "proxy/control/faults/fault_targets.h"
#include "proxy/control/incidents/incident.h"
#include "proxy/relay/shared/serving_plan.h"
#include "proxy/relay/shared/worker_report.h"

namespace quorate::control {

class ErrorRateMonitor {
 public:
  /// A report is bad if the fleet has failed 1 % of the pool's commands. So many make an incident.
  static constexpr uint32_t kBadReports = 3;
  /// A streak ends when no report has been bad for this long. Timeouts add their own length.
  static constexpr uint64_t kQuietMs = 3500;

  struct Streak {
    uint32_t bad_reports = 0;  ///< up to kBadReports
    uint64_t since_ms = 0;
    uint64_t last_ms = 0;
    /// Both are sums in which each report halves the weight of the earlier ones.
    double commands = 0;
    double failures = 0;
    link::Failure commonest{};  ///< in the last bad report
    /// The backends that had errors in the last bad report, with what they did.
    std::map<cluster::BackendId, std::string> backends{};
    uint64_t drill = 0;  ///< the drill that injects faults of all these backends, or 0
  };

  /// The workers report about once a second. Failures that `incidents` explains begin no streak.
  void on_reports(const std::vector<relay::WorkerReport>& reports, const relay::ServingPlan& plan,
                  const IncidentList& incidents, const FaultTargets& injected, uint64_t now_ms);

  /// Returns nullptr unless the pool's commands keep failing.
  const Streak* streak_of(cluster::PoolId pool) const;

 private:
  struct PoolSums {
    uint64_t commands = 0;
    link::Failures failures{};
  };
  struct BackendSums {
    uint64_t unavailable = 0;
    uint64_t unanswered = 0;
    decltype(link::BackendCounters::error_replies) error_replies{};
  };
  using Backends = std::map<cluster::BackendId, BackendSums>;

  /// Returns true if the report was bad.
  static bool extend(Streak& streak, const PoolSums& before, const PoolSums& now,
                     uint64_t timeout_ms, uint64_t now_ms);
  void blame(Streak& streak, const relay::ServingPlan& plan, cluster::PoolId pool,
             const Backends& backends, const FaultTargets& injected);

  std::map<cluster::PoolId, PoolSums> pools_;
  Backends backends_;
  std::map<cluster::PoolId, Streak> streaks_;
};

}  // namespace quorate::control
