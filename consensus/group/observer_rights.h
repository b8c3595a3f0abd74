// ObserverRights: what a voter accepts from *restricted* observers, which have proved only
// observer_secret. They follow the map and may open one session that owns nothing. They can order
// no other change, keep no member's session alive, and cannot fill the table of sessions. Pure.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "consensus/group/output.h"

namespace quorate::group {

inline constexpr const char* kMayOrderNothing =
    "a proxy that has only observer_secret may order nothing: give the command at a voter";

class ObserverRights {
 public:
  /// The rest of the table is kept for members, and for requests that are under way.
  static constexpr size_t kMostSessions = cluster::kMaxSessions * 3 / 4;
  static constexpr size_t kSessionsPerSecond = 64;

  void restrict(ConnectionId connection) { restricted_[connection] = {}; }
  void forget(ConnectionId connection) { restricted_.erase(connection); }

  /// Returns why the request is refused, or nothing if it may be proposed.
  std::optional<Refused> judge(ConnectionId connection, const Request& request,
                               const cluster::ClusterMap& map, Instant now);
  /// Returns false if this connection may not report that `session` is alive.
  bool may_confirm(ConnectionId connection, SessionId session,
                   const cluster::ClusterMap& map) const;
  /// Returns a connection for each forbidden request since the last call.
  std::vector<ConnectionId> take_refused() { return std::exchange(refused_, {}); }

 private:
  std::map<ConnectionId, cluster::Nonce> restricted_;  ///< with the session that each asked for
  std::vector<ConnectionId> refused_;
  Instant second_ends_{};
  size_t opened_in_this_second_ = 0;
};

}  // namespace quorate::group
