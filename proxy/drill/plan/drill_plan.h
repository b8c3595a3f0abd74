// DrillPlan: what a scenario does to a fleet, and whether the fleet survives it.
//
// Each step is planned against the fleet as it is now, because the runner waits between steps
// until all is healthy again. The runner plans a step once more before it begins.
#pragma once

#include <string>
#include <vector>

#include "proxy/drill/plan/fleet_snapshot.h"
#include "proxy/drill/plan/pool_impact.h"
#include "proxy/drill/plan/scenario.h"
#include "proxy/drill/report/drill_record.h"

namespace quorate::drill {

struct StepPlan {
  Step step;                          ///< with the leader's name as its target, if it hits that one
  std::vector<std::string> backends;  ///< the addresses of the servers that are hit
  std::vector<std::string> proxies;   ///< the names of the proxies that are hit
  std::vector<std::string> notes;     ///< about the cluster and the canaries
  std::vector<PoolImpact> pools;      ///< only the pools that are hit
  std::vector<std::string> refusals;  ///< each names something that does not survive the step
};

struct DrillPlan {
  std::vector<StepPlan> steps;
  std::vector<PoolRecord> pools;  ///< those that any step hits, with the hypothesis of the drill
  base::Duration recovery{};      ///< the longest wait until all is healthy again

  /// Returns the refusals of all steps.
  std::vector<std::string> refusals() const;
};

/// REQUIRES: the step's targets are in the fleet, and backends are named by their addresses.
StepPlan plan_step(const Step& step, const FleetSnapshot& fleet);
DrillPlan plan_drill(const Scenario& scenario, const FleetSnapshot& fleet);
/// Returns the plan for an endpoint that is not quorate. Its only pool is called `name`.
DrillPlan plan_for_endpoint(const Scenario& scenario, const std::string& name);

/// Returns the lines that an operator reads before the drill.
std::vector<std::string> plan_lines(const Scenario& scenario, const DrillPlan& plan);

}  // namespace quorate::drill
