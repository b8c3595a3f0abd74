// DrillRun: one drill from its start to its report. It carries out the actions of drill::Runner in
// a DrillEnvironment, and tells the runner what the canaries, the environment and the signals say.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>

#include "proxy/cli/drill/drill_environment.h"
#include "proxy/cli/drill/interruptions.h"
#include "proxy/drill/plan/drill_plan.h"

namespace quorate::cli {

struct DrillOutcome {
  uint64_t number = 0;
  std::string report;
  int exit_code = kExitOk;
};

struct DrillRunDependencies {
  const drill::Scenario& scenario_;
  const drill::DrillPlan& plan_;
  DrillEnvironment& environment_;
  const Interruptions& interruptions_;
};

/// Tells its progress on `err`, which is standard error. Returns a problem only if the drill has
/// not begun.
DrillResult<DrillOutcome> conduct_drill(const DrillRunDependencies& dependencies,
                                        std::ostream& err);

}  // namespace quorate::cli
