// DrillSite: where a drill takes place. That is a fleet of quorate proxies, or another endpoint.
// DrillRun calls it, and runs an operator's commands itself.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "proxy/cli/drill/admin_ports.h"
#include "proxy/cli/drill/canary_flock.h"
#include "proxy/cli/drill/fleet_reader.h"
#include "proxy/cli/drill/lookout.h"
#include "proxy/drill/plan/drill_plan.h"
#include "proxy/drill/report/record.h"

namespace quorate::cli {

class DrillSite {
 public:
  virtual ~DrillSite() = default;

  /// Gives `record` its number, and starts the canaries of its pools. The drill lasts at most
  /// `length`.
  virtual std::optional<DrillProblem> begin(drill::Record& record, base::Duration length,
                                            const CanaryOptions& common, CanaryFlock& flock) = 0;
  /// Returns the site's time minus this machine's, in ms.
  virtual int64_t shift_ms() const = 0;
  /// Returns the plan of `step` for the site as it is now, or why the step must not begin.
  virtual DrillResult<drill::StepPlan> check(const drill::Step& step) = 0;
  /// Starts an imitated fault. Returns the time that the fault is to have.
  virtual DrillResult<drill::Window> imitate(const control::Fault& fault) = 0;
  /// Ends the imitated fault early. Returns why that failed, or an empty string.
  virtual std::string lift() = 0;
  /// Never waits. The sighting tells whether all is whole only with `watches_recovery`.
  virtual Sighting sighting(bool watches_recovery, const CanaryFlock& flock) = 0;
  /// Ends the drill, and returns its report. Sets `warning` if the report was not kept.
  virtual std::string end(drill::Record record, std::string& warning) = 0;
};

/// `ports` must outlive the site.
std::unique_ptr<DrillSite> fleet_site(AdminPorts& ports, Survey survey, bool beyond_quorum);
/// The reports in `folder` give the drill its number, and the drill to compare it with.
std::unique_ptr<DrillSite> endpoint_site(std::string url, std::string folder);

/// Returns the URL without its user and password.
std::string public_url(const std::string& url);

}  // namespace quorate::cli
