// DrillRun: one drill from its begin to its report. It carries out the orders of drill::Conductor
// at a DrillSite, and tells the conductor what the canaries, the site and the signals say.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "proxy/cli/drill/canary_flock.h"
#include "proxy/cli/drill/drill_screen.h"
#include "proxy/cli/drill/drill_site.h"
#include "proxy/cli/drill/interruptions.h"
#include "proxy/cli/drill/shell_step.h"
#include "proxy/drill/plan/conductor.h"
#include "proxy/drill/plan/drill_plan.h"

namespace quorate::cli {

struct DrillOutcome {
  uint64_t number = 0;
  std::string report;
  int exit_code = kExitOk;
};

class DrillRun {
 public:
  /// All arguments must outlive this object.
  DrillRun(const drill::Scenario& scenario, const drill::DrillPlan& plan, DrillSite& site,
           DrillScreen& screen, const Interruptions& interruptions);

  /// Returns a problem only if the drill has not begun. Call it once.
  DrillResult<DrillOutcome> run();

 private:
  using Stop = drill::Conductor::Stop;

  void begin_step();
  void begin_fault(const control::Fault& fault);
  void end_step();
  void observe();
  void judge(const std::string& traffic, const drill::TrafficReading& reading);
  void stop(Stop kind, const std::string& reason);
  void fail_step(const DrillProblem& problem);
  void note_recovery();
  DrillOutcome finish();
  std::string phase_text(const Sighting& sighting) const;
  int64_t site_ms(base::Instant time) const;

  const drill::Scenario& scenario_;
  const drill::DrillPlan& plan_;
  DrillSite& site_;
  DrillScreen& screen_;
  const Interruptions& interruptions_;
  drill::Conductor conductor_;
  drill::AbortJudge judge_;
  drill::Record record_;
  CanaryFlock flock_;
  std::optional<ShellStep> shell_;
  base::Instant next_observation_;
  int failure_code_ = kExitFailed;
};

}  // namespace quorate::cli
