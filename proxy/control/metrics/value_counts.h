// ValueCounts: what the value codec has done for one pool since the process began, in all workers.
// The metrics and the pages have these counts only for pools that compress or encrypt. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "proxy/admin/traffic_replies.h"
#include "proxy/relay/shared/serving_plan.h"
#include "proxy/relay/shared/worker_report.h"

namespace quorate::control {

/// The members are those of link::PoolCounters.
struct ValueCounts {
  uint64_t compression_input_bytes = 0;
  uint64_t compression_output_bytes = 0;
  decltype(link::PoolCounters::decode_errors) decode_errors{};
};

ValueCounts value_counts_of(const std::vector<relay::WorkerReport>& reports, cluster::PoolId pool);
admin::ValuesReply reply_of(const ValueCounts& counts);
std::string render_value_metrics(const relay::ServingPlan& plan,
                                 const std::vector<relay::WorkerReport>& reports);

}  // namespace quorate::control
