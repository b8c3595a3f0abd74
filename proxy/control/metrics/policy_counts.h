// PolicyCounts: what the value codec, the leases and the near cache of one pool have done since the
// process began, in all workers. The metrics and the pages have each of these counts only for the
// pools that use the feature. Pure.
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
struct PolicyCounts {
  uint64_t compression_input_bytes = 0;
  uint64_t compression_output_bytes = 0;
  decltype(link::PoolCounters::decode_errors) decode_errors{};
  uint64_t lease_waits = 0;
  std::map<std::string, link::FillCounts> lease_fills;
  link::NearCacheCounters near_cache;

  link::FillCounts fills_of(const std::string& prefix) const;
};

PolicyCounts policy_counts_of(const std::vector<relay::WorkerReport>& reports,
                              cluster::PoolId pool);
admin::PolicyCountsReply reply_of(const relay::PoolPlan& pool, const PolicyCounts& counts,
                                  std::optional<double> recent_hit_rate);
std::string render_policy_metrics(const relay::ServingPlan& plan,
                                  const std::vector<relay::WorkerReport>& reports);

}  // namespace quorate::control
