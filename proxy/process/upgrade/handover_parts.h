// What the steps of a handover work with. Everything outlives them.
#pragma once

#include <functional>

#include "consensus/base/time.h"
#include "proxy/control/io/worker_queries.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/member/local_member.h"
#include "proxy/process/upgrade/quiesce_calls.h"

namespace quorate::process {

struct HandoverParts {
  member::LocalMember& local_member;
  const control::Topology& topology;
  const control::Workers& workers;
  /// The longest wait of one step. The next step is safe without it, only less gentle.
  base::Duration timeout;
  std::function<void()> publish_plan;
  QuiesceCalls calls{local_member, workers};
};

}  // namespace quorate::process
