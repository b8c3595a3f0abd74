// MinimumStages: keeps the cluster's map from encrypting less than this proxy's file asks for.
//
//  - A stage that a key has *reached* at this proxy stays, whatever the map says later, until the
//    file asks for less.
//  - If the file asks for encryption when this process begins to serve the pool, writes are refused
//    until the key has reached the stage "write". A prefix that a reload adds waits for its
//    rollout.
//
// Both rules follow a key through the prefix rules, which the map may change, too. So each pool has
// a table for the keys that its clients name, in which the longest prefix applies. Pure.
// PlanBuilder calls it in a cluster.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/config/settings.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

class MinimumStages {
 public:
  struct Entry {
    std::string prefix{};
    uint8_t reached = 0;  ///< 0 for none, or 1 plus the RolloutStage
    bool refuses_writes = false;
  };

  /// Raises the policies of `pools` where necessary, and sets their `unencrypted_prefixes` and
  /// `kept_prefixes`. REQUIRES: `pools` are those of `settings`, in order, with the map's policies.
  void enforce(const config::Settings& settings, const cluster::ClusterMap& map,
               std::span<relay::PoolPlan* const> pools);

  /// Returns the reached stages for the next process, or "" if there are none.
  std::string encode() const;
  /// Returns false if the bytes are damaged. The stages apply from the next enforce() on.
  bool inherit(std::string_view bytes);

 private:
  using Tables = std::map<std::string, std::vector<Entry>>;  // by pool

  Tables tables_;  // has each pool of the last enforce()
  Tables inherited_;
};

}  // namespace quorate::control
