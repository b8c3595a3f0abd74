// UserLinks: keeps different users on different server connections, and bounds their number.
//
// A server's bug can let one request shift the replies of its connection. So a backend that several
// users reach has main links for each of them. Its other links are the proxy's own, and have sync
// markers around each request that names a client's key (sync_markers.h). Quorum pools have them
// around all their requests.
//
// A user is *admitted* while it may use main links, to any backend. `user_connections` bounds the
// admitted users of a pool, and further users wait in order of arrival. The least recently active
// user then gives way: it sends nothing new, and each of its links closes after its last reply.
// Until then that link still counts, but only at its own backend, so a slow server delays no other.
// The queue is for users and not for links, so that a command for several backends gets them all.
#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "proxy/relay/backends/backends.h"
#include "proxy/relay/backends/pick.h"
#include "proxy/relay/backends/sync_markers.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

/// The links of a user close when they were not used for this long.
inline constexpr base::Duration kUserLinkIdleTimeout = std::chrono::seconds(10);

/// Returns the user whose links the session takes at this backend. That is kNoUser, unless the
/// backend separates users.
link::UserId user_of(const Session& session, const link::Backend& backend);

/// Returns the session's main link, which may be closed. Only UserLinks::admits() allows a request
/// on it.
inline link::Link& main_link_of(const Session& session, link::Backend& backend,
                                link::Flavor flavor) {
  return backend.main_link(flavor, session.id.place, user_of(session, backend));
}

struct UserLinksDependencies {
  Turn& turn_;
  Pools& pools_;
  Backends& backends_;
  Clients& clients_;
  SyncMarkers& sync_markers_;
};

class UserLinks : UserLinksDependencies {
 public:
  explicit UserLinks(const UserLinksDependencies& dependencies)
      : UserLinksDependencies(dependencies) {}

  /// Returns the backends whose only user is no longer the only one, or is another one. Their
  /// links must be replaced. Tells each backend which users reach it under the adopted plan.
  std::vector<link::Backend*> adopt();

  /// Returns true if the session may open and use this main link of its user now. Otherwise the
  /// caller tries again later.
  bool admits(const Session& session, const link::Link& link) {
    return link.user == link::kNoUser || (admit_user(session, link.user) && has_place(link));
  }
  /// Like admits(), for a session that then waits with Wait::kBackend, or has postponed reads. It
  /// is resumed after kWait. Returns kUnavailable if the command has waited for its whole timeout.
  Pick admit(const Session& session, const link::Link& link);

  /// Admits the users that wait, and closes the links of other users by `close`.
  void on_time(const std::function<void(link::Link&)>& close);

 private:
  struct Admitted {
    base::Instant since;
    base::Instant last_used;
  };
  struct Queued {
    link::UserId user;
    base::Instant since;
  };
  /// The users of one listener's pool.
  struct Users {
    std::map<link::UserId, Admitted> admitted;
    std::deque<Queued> queue;
    std::set<link::UserId> queued;
  };
  struct WaitingSession {
    base::SlabId id{};
    uint32_t slot = 0;  ///< of the command that waits
    link::UserId user = link::kNoUser;
    base::Instant deadline{};
    bool is_resumed = false;
  };
  using UserSet = std::set<link::UserId>;

  size_t max_admitted(cluster::PoolId pool) const;
  bool is_admitted(link::UserId user) const;
  bool admit_user(const Session& session, link::UserId user);
  /// Returns false if the link is closed, and others must close before it may open.
  bool has_place(const link::Link& link) const;
  void check_at(base::Instant time);
  /// `busy` are the users with unanswered requests.
  void make_room(Users& users, size_t max, const UserSet& busy);
  /// Returns true if a user was admitted.
  bool serve_queue(Users& users, size_t max);
  /// Returns false until all replies on the link have arrived, and have been checked by a sync
  /// marker.
  bool finish(link::Link& link);
  void resume_sessions(bool has_new_room);

  std::map<cluster::PoolId, Users> users_;
  std::map<uint32_t, WaitingSession> sessions_;  // by the session's place
  size_t open_links_ = 0;                        // at the last check
  base::Instant last_check_{};
  base::Instant next_check_ = base::kNever;
};

}  // namespace quorate::relay
