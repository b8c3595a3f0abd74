// What the plan says about the hot keys of Top: their backends, and which of them the near cache
// could answer. The keys are hostile bytes. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "proxy/control/metrics/top.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

/// `pool` is the pool that the clients connected to. Returns nullopt if the key has not exactly one
/// backend.
std::optional<std::string> backend_of_hot_key(const relay::ServingPlan& plan,
                                              const relay::PoolPlan& pool, std::string_view key);

struct NearCacheAdvice {
  std::string pool;   ///< has the keys
  std::string line;   ///< for that pool's table: the present entries, and the hottest new keys
  std::string price;  ///< one sentence
};

/// A new entry is a whole key, because a shorter prefix could also cover keys such as locks.
std::vector<NearCacheAdvice> advise_on_near_cache(const relay::ServingPlan& plan,
                                                  const relay::PoolPlan& pool,
                                                  const std::vector<Top::HotKey>& hot_keys);

}  // namespace quorate::control
