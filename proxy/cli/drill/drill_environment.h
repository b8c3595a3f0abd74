// DrillEnvironment: where a drill takes place. That is a fleet of quorate proxies, or another
// endpoint. DrillRun calls it, and runs an operator's commands itself.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "proxy/cli/drill/admin_ports.h"
#include "proxy/cli/drill/canary_set.h"
#include "proxy/cli/drill/fleet_reader.h"
#include "proxy/drill/plan/drill_plan.h"
#include "proxy/drill/report/drill_record.h"

namespace quorate::cli {

struct PollResult {
  std::string stopped;       ///< why the drill does not run any more; or empty
  std::string out_of_reach;  ///< why no proxy has answered within the heartbeat timeout
  std::map<std::string, drill::TrafficReading> clients;  ///< by pool
  std::optional<base::Instant> polled_at;                ///< when the last poll of the fleet ended
  std::string missing;                                   ///< what was not healthy at that poll
};

class DrillEnvironment {
 public:
  virtual ~DrillEnvironment() = default;

  /// Gives `record` its number, and starts the canaries of its pools. The drill lasts at most
  /// `length`.
  virtual std::optional<DrillProblem> begin(drill::DrillRecord& record, base::Duration length,
                                            const CanaryOptions& common, CanarySet& canary_set) = 0;
  /// Returns the environment's time minus this machine's, in ms.
  virtual int64_t shift_ms() const = 0;
  /// Returns the plan of `step` for the environment as it is now, or why the step must not begin.
  virtual DrillResult<drill::StepPlan> check(const drill::Step& step) = 0;
  /// Starts an injected fault. Returns the time that the fault is to have.
  virtual DrillResult<drill::FaultWindow> inject(const control::Fault& fault) = 0;
  /// Ends the injected fault early. Returns why that failed, or nullopt.
  virtual std::optional<std::string> lift() = 0;
  /// Never waits. The result says whether all is healthy only with `watches_recovery`.
  virtual PollResult last_poll(bool watches_recovery, const CanarySet& canary_set) = 0;
  /// Ends the drill, and returns its report. Sets `warning` if the report was not kept.
  virtual std::string end(drill::DrillRecord record, std::string& warning) = 0;
};

/// `ports` must outlive the environment.
std::unique_ptr<DrillEnvironment> fleet_environment(AdminPorts& ports, FleetInfo fleet_info,
                                                    bool allows_outage);
/// The reports in `folder` give the drill its number, and the drill to compare it with.
std::unique_ptr<DrillEnvironment> endpoint_environment(std::string url, std::string folder);

/// Returns the URL without its user and password.
std::string public_url(const std::string& url);

}  // namespace quorate::cli
