// Shares: the part of a pool's keys that each node of its ring holds. Pure.
//
// Slots are counted exactly. Any other ring is sampled with the keys of `quorate ring show`. The
// counts of the last ring of each pool are kept, because sampling takes some milliseconds.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

class Shares {
 public:
  /// Returns the JSON of /api/v1/shares.
  /// REQUIRES: `plan` was built from `map`, and `pool` belongs to `plan`.
  std::string json(const relay::ServingPlan& plan, const cluster::ClusterMap& map,
                   const relay::PoolPlan& pool);

 private:
  struct Sampled {
    std::tuple<cluster::Nonce, uint32_t, uint64_t> ring;  ///< cluster, generation and epoch
    std::vector<double> shares;
  };

  /// Returns the share of each of the pool's nodes.
  const std::vector<double>& sample(const cluster::ClusterMap& map, const relay::PoolPlan& pool);

  std::map<cluster::PoolId, Sampled> sampled_;
};

}  // namespace quorate::control
