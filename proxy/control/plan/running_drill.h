// What the cluster map says about drills: the drill that runs, and the proxies that a drill can
// name. Pure.
//
// A proxy that is cut off has an old map. drill::DrillAgent knows more than that map.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/cluster_map.h"

namespace quorate::control {

struct RunningDrill {
  uint64_t number = 0;
  std::string title{};     ///< such as "backend 10.0.1.1:6379 dead for 60s"
  std::string by{};        ///< user@host
  cluster::Nonce nonce{};  ///< of the lease
  int64_t began_ms = 0;    ///< in the cluster's time
  int64_t ends_ms = 0;     ///< the drill ends then at the latest
  std::string request{};   ///< the id of the request that began the drill; may be empty
  /// The SHA-256 of the secret that lets the canaries use the reserved keys.
  std::string secret_hash{};

  bool operator==(const RunningDrill&) const = default;
};

/// ClusterMap::drill_ending after the drill's own command has ended it.
inline constexpr const char* kDrillFinished = "finished";

/// Returns nullopt if no drill runs.
std::optional<RunningDrill> running_drill(const cluster::ClusterMap& map);
/// Returns the drill that a lease of kind kDrill stands for. Unreadable parts are left empty.
RunningDrill drill_of(const cluster::Lease& lease);
/// Returns the text of the drill's lease. The lease itself has the number and the nonce.
std::string lease_text(const RunningDrill& drill);

/// Returns a drill's secret: 32 hexadecimal digits. Each observer reads the nonce in the map, so
/// the secret also needs a `key` that only members have. Without one it is the nonce, as in release
/// 0.3.0.
std::string drill_secret(const cluster::Nonce& nonce, std::string_view key);

struct KnownProxy {
  std::string name;
  std::string zone;  ///< empty if the proxy has no zone
  std::string role;  ///< "voter", "learner", "observer" or "alone"
};

/// Returns the members, and then the observers that have a session.
std::vector<KnownProxy> proxies_of(const cluster::ClusterMap& map);

}  // namespace quorate::control
