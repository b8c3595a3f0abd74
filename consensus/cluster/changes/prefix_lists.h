// The lists of KeyPolicies that have no stages, and the pools that may have them. The map, the
// file's checks and the operator's commands share these rules. Pure.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/cluster_map.h"

namespace quorate::cluster {

struct PrefixList {
  const char* key;     ///< in the file
  const char* option;  ///< of `pool rollout`, as its request spells it
  std::vector<std::string> KeyPolicies::* prefixes;
  bool allows_all;  ///< a pool with consistency "all" may have the list

  const std::vector<std::string>& in(const KeyPolicies& policies) const {
    return policies.*prefixes;
  }
  /// Returns true if the list has a prefix of `name`.
  bool covers(const KeyPolicies& policies, std::string_view name) const;
  /// Returns why a pool of this kind cannot have the list, whatever its policies are.
  std::optional<std::string> refusal_for(const PoolSpec& spec) const;
};

inline constexpr PrefixList kLeaseList{"lease_prefixes", "leases", &KeyPolicies::lease_prefixes,
                                       true};
inline constexpr PrefixList kNearCacheList{"near_cache_prefixes", "near_cache",
                                           &KeyPolicies::near_cache_prefixes, false};
inline constexpr std::array kPrefixLists{kLeaseList, kNearCacheList};

/// Returns why the pool cannot have the lists of `policies`.
std::optional<std::string> refusal_of_lists(const PoolSpec& spec, const KeyPolicies& policies);

}  // namespace quorate::cluster
