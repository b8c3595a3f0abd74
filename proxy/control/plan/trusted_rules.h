// TrustedRules: keeps a prefix rule that only the map has from reaching encrypted values. A rule
// bypasses the login of the pool that it names, and a change of the map needs no encryption key.
//
// The way of a key to another pool is *trusted* once this proxy's file and the map agree on it, and
// then for as long as the map keeps it. So a reload that drops a rule causes no error before its
// `apply`. Pure. PlanBuilder calls it in a cluster.
#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "proxy/config/settings.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

class TrustedRules {
 public:
  /// Sets the `routed_prefixes` of `pools`. REQUIRES: `pools` are those of `settings`, in order,
  /// with their final policies.
  void enforce(const config::Settings& settings, std::span<relay::PoolPlan* const> pools);

 private:
  struct Route {
    std::string prefix;
    std::string pool;  ///< empty unless the keys have a trusted way to another pool
  };

  std::map<std::string, std::vector<Route>> routes_;  // by the clients' pool
};

}  // namespace quorate::control
