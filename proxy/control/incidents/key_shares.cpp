#include "proxy/control/incidents/key_shares.h"

#include <string>

#include "consensus/base/random.h"

namespace quorate::control {

const std::vector<double>& KeyShares::of(const relay::PoolPlan& pool) {
  constexpr uint32_t kSampledKeys = 10'000;
  Sampled& sampled = pools_[pool.id];
  if (sampled.epoch == pool.epoch && sampled.shares.size() == pool.nodes.size()) {
    return sampled.shares;
  }
  sampled = {pool.epoch, std::vector<double>(pool.nodes.size())};
  base::Random random(1);
  for (uint32_t i = 0; i < kSampledKeys; ++i) {
    sampled.shares.at(pool.placement.owner("key:" + std::to_string(i), random)) +=
        1.0 / kSampledKeys;
  }
  return sampled.shares;
}

}  // namespace quorate::control
