// The tracking link of a near cache differs from that of a quorum pool in two ways. It carries
// reads, so sync markers apply to it. And clients do not need it, so its failures are not the
// backend's.
#pragma once

#include "backends/link/link.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::relay {

inline bool is_for_near_cache(const link::Link& link, const PoolPlan& pool) {
  return link.kind() == link::LinkKind::kTracking && !pool.is_quorum();
}

}  // namespace quorate::relay
