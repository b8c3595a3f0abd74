// KeyShares: the share of a pool's keys that each node of its ring has, from a sample of keys. A
// ring is sampled only when it is asked for, and once. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

class KeyShares {
 public:
  /// Returns a share from 0 to 1 for each of `pool.nodes`.
  const std::vector<double>& of(const relay::PoolPlan& pool);

 private:
  struct Sampled {
    uint64_t epoch = 0;
    std::vector<double> shares;
  };
  std::map<cluster::PoolId, Sampled> pools_;
};

}  // namespace quorate::control
