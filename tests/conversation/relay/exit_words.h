// The plans of a conversation in which a pool leaves (proxy/relay/pool_exits.h).
#pragma once

#include <memory>

#include "proxy/relay/shared/serving_plan.h"

namespace quorate::conversation {

inline std::shared_ptr<const relay::ServingPlan> with_exit(const relay::ServingPlan& before,
                                                           cluster::PoolId id,
                                                           base::Duration timeout) {
  auto plan = std::make_shared<relay::ServingPlan>(before);
  auto pool = std::make_shared<relay::PoolPlan>(*before.pools[id]);
  pool->presence = relay::Presence::kLeaving;
  ++pool->exit;
  pool->exit_timeout = timeout;
  plan->pools[id] = std::move(pool);
  return plan;
}

inline std::shared_ptr<const relay::ServingPlan> without_pool(const relay::ServingPlan& before,
                                                              cluster::PoolId id) {
  auto plan = std::make_shared<relay::ServingPlan>(before);
  plan->pools[id] = nullptr;
  for (auto& backend : plan->backends) {
    if (backend != nullptr && backend->pool == id) backend = nullptr;
  }
  return plan;
}

}  // namespace quorate::conversation
