// ObserverRights: limits the requests of *restricted* observers, which have proved only
// observer_secret. Such an observer gets the map and may open one session that owns nothing, and
// note its key policies there. It cannot make other changes, keep a member's session alive, fill
// the session table, or put its own words into the status of other proxies.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "consensus/group/connectivity.h"
#include "consensus/group/output.h"

namespace quorate::group {

inline constexpr const char* kObserverRefusal =
    "a proxy that has only observer_secret cannot change the cluster: run the command on a voter";

class ObserverRights {
 public:
  /// The rest of the table is kept for members, and for requests that are under way.
  static constexpr size_t kMaxObserverSessions = cluster::kMaxSessions * 3 / 4;
  static constexpr size_t kSessionsPerSecond = 64;

  /// `name` is the name that the observer has proved, or empty if it may take any.
  void restrict(ConnectionId connection, const std::string& name = {}) {
    restricted_[connection] = {.name = name};
  }
  void forget(ConnectionId connection) { restricted_.erase(connection); }

  /// Returns the refusal, or nullopt if the request may be proposed.
  std::optional<Refused> judge(ConnectionId connection, const Request& request,
                               const cluster::ClusterMap& map, Instant now);
  /// Returns false if this connection may not report that `session` is alive.
  bool may_confirm(ConnectionId connection, SessionId session,
                   const cluster::ClusterMap& map) const;
  /// Returns what the other proxies may learn from an observer's summary.
  HealthSummary filter(ConnectionId connection, HealthSummary health,
                       const cluster::ClusterMap& map) const;
  /// Returns a connection for each forbidden request since the last call.
  std::vector<ConnectionId> take_refused() { return std::exchange(refused_, {}); }

 private:
  struct Restricted {
    std::string name{};
    cluster::Nonce nonce{};  ///< of the requested session
  };

  std::map<ConnectionId, Restricted> restricted_;
  std::vector<ConnectionId> refused_;
  Instant second_ends_{};
  size_t requests_in_this_second_ = 0;
};

}  // namespace quorate::group
