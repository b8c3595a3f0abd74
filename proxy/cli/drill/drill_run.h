// DrillRun: one drill from its start to its report. It carries out the actions of drill::Runner in
// a DrillEnvironment, and tells the runner what the canaries, the environment and the signals say.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "proxy/cli/drill/canary_set.h"
#include "proxy/cli/drill/drill_environment.h"
#include "proxy/cli/drill/drill_screen.h"
#include "proxy/cli/drill/interruptions.h"
#include "proxy/cli/drill/shell_step.h"
#include "proxy/drill/plan/drill_plan.h"
#include "proxy/drill/plan/runner.h"

namespace quorate::cli {

struct DrillOutcome {
  uint64_t number = 0;
  std::string report;
  int exit_code = kExitOk;
};

class DrillRun {
 public:
  /// All arguments must outlive this object.
  DrillRun(const drill::Scenario& scenario, const drill::DrillPlan& plan,
           DrillEnvironment& environment, DrillScreen& screen, const Interruptions& interruptions);

  /// Returns a problem only if the drill has not begun. Call it once.
  DrillResult<DrillOutcome> run();

 private:
  using Stop = drill::Runner::Stop;

  void begin_step();
  void begin_fault(const control::Fault& fault);
  void end_step();
  void observe();
  void evaluate(const std::string& traffic, const drill::TrafficReading& reading);
  void stop(Stop kind, const std::string& reason);
  void fail_step(const DrillProblem& problem);
  void note_recovery();
  DrillOutcome finish();
  std::string phase_text(const PollResult& last_poll) const;
  int64_t environment_ms(base::Instant time) const;

  const drill::Scenario& scenario_;
  const drill::DrillPlan& plan_;
  DrillEnvironment& environment_;
  DrillScreen& screen_;
  const Interruptions& interruptions_;
  drill::Runner runner_;
  drill::AbortMonitor abort_monitor_;
  drill::DrillRecord record_;
  CanarySet canary_set_;
  std::optional<ShellStep> shell_;
  base::Instant next_observation_;
  int failure_code_ = kExitFailed;
};

}  // namespace quorate::cli
