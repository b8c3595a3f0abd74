// What the proxies of a cluster tell each other about their service (group/connectivity.h), and
// what one proxy concludes: the incidents of the other proxies, and its own readiness. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "consensus/group/connectivity.h"
#include "proxy/control/incidents/situation.h"

namespace quorate::control {

/// Returns what this proxy tells the others: its own incidents, without those that it has learned.
/// An overloaded observer leaves out those that its own delays can cause.
group::HealthSummary summary_for_peers(const IncidentList& incidents,
                                       const relay::ServingPlan& plan, bool is_observer = false);

/// Appends a finding for each cut link between members, and for each proxy with an incident that
/// `findings` does not explain. REQUIRES: `findings` has all others.
void assess_fleet(const Situation& situation, std::vector<Finding>& findings);
/// Returns why the observer `name` has its first incident, or nullopt if no voter tells of one.
std::optional<std::string> cause_told_as_observer(const Situation& situation,
                                                  const std::string& name);

/// A proxy that refuses commands is unready, unless it knows that no proxy serves everything. So a
/// fault that all proxies share leaves them all ready. A missing encryption key is the exception.
class ReadinessCheck {
 public:
  /// Must be called with each new incident list.
  void on_incidents(const IncidentList& incidents, const Situation& situation);
  /// Returns why a load balancer should prefer other proxies, or nullopt.
  const std::optional<std::string>& reason() const { return reason_; }

 private:
  std::optional<uint64_t> refuses_since_ms_;
  std::optional<uint64_t> worse_since_ms_;
  std::optional<std::string> reason_;
};

}  // namespace quorate::control
