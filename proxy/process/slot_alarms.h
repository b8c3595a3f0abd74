// SlotAlarms: reports slots of replicated pools that have no owner, or damaged data on a server.
// Logs each change and keeps the lines for /readyz, which cannot wait for the workers. The alarms
// are local to this proxy; CopyAlarms reports problems with the copies of single keys.
//
// Runs on the control loop. ReplicaUpkeep passes in the workers' reports about once a second.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/control/report.h"
#include "proxy/relay/serving_plan.h"

namespace quorate::process {

/// Returns "slot 12: …".
std::string damage_text(const replicate::ServerDamage& damage);

class SlotAlarms {
 public:
  /// Returns true if reports are due, and then false until on_reports().
  bool wants_reports(base::Instant now);
  void on_reports(const relay::ServingPlan& plan, const std::vector<control::WorkerReport>& reports,
                  base::Instant now);
  /// Returns the lines for /readyz?verbose, one for each alarm.
  const std::vector<std::string>& lines() const { return lines_; }

 private:
  void note_unowned(const relay::PoolPlan& pool, uint32_t slots);
  void note_damage(const relay::PoolPlan& pool, const replicate::ServerDamage& damage, bool is_new);

  base::Instant next_reports_{};
  std::vector<std::string> lines_;
  std::map<cluster::PoolId, uint32_t> unowned_reports_;  // reports in a row with unowned slots
  std::set<cluster::BackendSerial> damaged_;
};

}  // namespace quorate::process
