// IdlePools: tells from the workers' counters which pools have had no request, waiter or subscriber
// for link::kIdleAfter. Subscribers show by the replies to their PINGs. Pure. Called by
// HealthChecker.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/relay/shared/serving_plan.h"
#include "proxy/relay/shared/worker_report.h"

namespace quorate::control {

class IdlePools {
 public:
  void on_reports(const std::vector<relay::WorkerReport>& reports, const relay::ServingPlan& plan,
                  base::Instant now);
  bool is_idle(cluster::PoolId pool, base::Instant now) const;

 private:
  struct Use {
    uint64_t count = 0;  ///< a sum of counters; only its change matters
    bool has_waiters = false;
    base::Instant at{};
  };

  std::map<cluster::PoolId, Use> pools_;
};

}  // namespace quorate::control
