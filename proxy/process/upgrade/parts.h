// What the steps of a changeover work with. Everything outlives them.
#pragma once

#include <functional>

#include "consensus/base/time.h"
#include "proxy/control/io/worker_queries.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/member/seat.h"
#include "proxy/process/upgrade/rest_calls.h"

namespace quorate::process {

struct ChangeoverParts {
  member::Seat& seat;
  const control::Topology& topology;
  const control::Workers& workers;
  RestCalls& calls;
  /// The longest wait of one step. The next step is safe without it, only less gentle.
  base::Duration patience;
  std::function<void()> publish_plan;
};

}  // namespace quorate::process
