// ObserverCredential: the rights of the observers that have proved one [observer.NAME] of their
// voter's file, or its observer_secret. Such an observer is *restricted*.
//
// The map has no credentials, but the voter writes the name of one into each session that it opens
// for a restricted observer. It uses Session::address: an observer has no peer port, and no release
// lets a restricted one fill that field. So the name is true under every cluster version.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "consensus/cluster/cluster_map.h"

namespace quorate::cluster {

inline constexpr size_t kMaxObserverCredentials = 256;
/// The leader waits no longer for a silent observer, whatever its Session::ttl_ms says.
inline constexpr std::chrono::seconds kLongestSessionExpiry{60};
/// The name of the credential that [cluster] observer_secret makes. It has all pools.
inline constexpr std::string_view kSharedCredential = "observer_secret";

struct ObserverCredential {
  std::string name{kSharedCredential};
  std::set<std::string, std::less<>> pools{};

  bool has_pool(std::string_view pool) const {
    return name == kSharedCredential || pools.contains(pool);
  }
  /// Returns false for a pool that the map lacks.
  bool has_pool(const ClusterMap& map, PoolSerial pool) const;
};

/// Returns Session::address for an observer with this credential.
std::string address_for_credential(std::string_view credential);
/// Returns an empty view for a member, for an observer with the cluster's secret, and for a session
/// that a voter of release 0.3.0 has opened.
std::string_view credential_of(const Session& session);

/// Returns "credential/name", or only `name` without a credential and for kSharedCredential. No
/// observer has a "/" in its own name, so it cannot take a name of another credential.
std::string qualified_name(std::string_view credential, std::string_view name);
std::string qualified_name(const Session& session);

/// Returns true if a credential that has `own` of the `used` places of a table may take another.
/// The last eighth of the table is divided among the credentials, so that none locks the others
/// out.
bool has_room_for_credential(size_t capacity, size_t used, size_t own, size_t credentials);

}  // namespace quorate::cluster
