// ReplicaAlarms: what the workers have found wrong in replicated pools: slots without an owner, and
// servers with damaged data. Writes log lines when that changes, and keeps the lines of /readyz,
// which cannot wait for the workers.
//
// On the control loop. Process gives it the workers' reports about once a second.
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

class ReplicaAlarms {
 public:
  /// Returns true if it is time to gather reports; then not again before on_reports().
  bool wants_reports(base::Instant now);
  void on_reports(const relay::ServingPlan& plan, const std::vector<control::WorkerReport>& reports,
                  base::Instant now);
  /// Lines for /readyz?verbose; none if all is well.
  const std::vector<std::string>& lines() const { return lines_; }

 private:
  void note_unowned(const relay::PoolPlan& pool, uint32_t slots);
  void note_damage(const relay::PoolPlan& pool, const replicate::ServerDamage& damage, bool is_new);

  base::Instant next_reports_{};
  std::vector<std::string> lines_;
  std::map<cluster::PoolId, uint32_t> unowned_reports_;  // in a row
  std::set<cluster::BackendSerial> damaged_;
};

}  // namespace quorate::process
