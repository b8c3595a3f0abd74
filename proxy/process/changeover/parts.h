// What the steps of a changeover work with. Everything outlives them.
#pragma once

#include <functional>

#include "consensus/base/time.h"
#include "proxy/member/seat.h"
#include "proxy/process/changeover/rest_calls.h"
#include "proxy/process/topology.h"
#include "proxy/process/worker_queries.h"

namespace quorate::process {

struct ChangeoverParts {
  member::Seat& seat;
  const Topology& topology;
  const Workers& workers;
  RestCalls& calls;
  /// The longest wait of one step. The next step is safe without it, only less gentle.
  base::Duration patience;
  std::function<void()> publish_plan;
};

}  // namespace quorate::process
