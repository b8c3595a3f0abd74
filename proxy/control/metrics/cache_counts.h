// CacheCounts: what the leases and the near cache of one pool have done since the process began, in
// all workers. The metrics and the pages have these counts only for pools with the lists. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "proxy/admin/traffic_replies.h"
#include "proxy/relay/shared/serving_plan.h"
#include "proxy/relay/shared/worker_report.h"

namespace quorate::control {

/// The members are those of link::PoolCounters.
struct CacheCounts {
  uint64_t lease_waits = 0;
  std::map<std::string, link::FillCounts> lease_fills;
  link::NearCacheCounters near_cache;

  link::FillCounts fills_of(const std::string& prefix) const;
};

CacheCounts cache_counts_of(const std::vector<relay::WorkerReport>& reports, cluster::PoolId pool);
/// Sets `leases` and `near_cache` in the reply for a pool that has these lists.
void add_cache_counts(const relay::PoolPlan& pool, const CacheCounts& counts,
                      std::optional<double> recent_hit_rate, admin::PolicyCountsReply& reply);
std::string render_cache_metrics(const relay::ServingPlan& plan,
                                 const std::vector<relay::WorkerReport>& reports);

}  // namespace quorate::control
