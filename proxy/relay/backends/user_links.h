// UserLinks: keeps different users on different server connections, and bounds their number.
//
// A server's bug can let one request shift the replies of its connection. So a backend that several
// users reach has main links for each of them. Its other links are the proxy's own, and have fences
// around each request that names a client's key (fences.h). Quorum pools fence all their requests.
//
// A user is *connected* while it may open main links, to any backend. `user_connections` bounds the
// connected users of a pool. Further users wait in order of arrival. The least recently active user
// is then *drained*: it sends nothing new, and its links close after their last replies. The bound
// counts users and not links, so that a command for several backends never holds one and waits for
// another.
#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "proxy/relay/backends/backends.h"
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

class UserLinks {
 public:
  UserLinks(Turn& turn, Pools& pools, Backends& backends, Clients& clients)
      : turn_(turn), pools_(pools), backends_(backends), clients_(clients) {}

  /// Returns the backends whose only user is no longer the only one, or is another one. Their
  /// links must be replaced. Tells each backend which users reach it under the adopted plan.
  std::vector<link::Backend*> adopt();

  /// Returns true if the session may use its main links to the backend now. Otherwise its user
  /// joins the queue, and the caller tries again later.
  bool admits(const Session& session, const link::Backend& backend) {
    return !backend.separates_users() || connect(session, user_of(session, backend));
  }
  /// Returns the opposite of admits(). After true the session must wait with Wait::kBackend, or
  /// have postponed reads. It is resumed when its user is connected.
  bool must_wait(const Session& session, const link::Backend& backend);

  /// Closes the links of idle and drained users by `close`, and connects the users that wait.
  void on_time(const std::function<void(link::Link&)>& close);

 private:
  struct Connected {
    base::Instant since;
    base::Instant last_used;
    bool is_draining = false;
  };
  struct Waiting {
    base::Instant since;
    std::vector<base::SlabId> sessions{};
  };
  /// The users of one listener's pool.
  struct Users {
    std::map<link::UserId, Connected> connected;
    std::map<link::UserId, Waiting> waiting;
    std::deque<link::UserId> queue;  ///< the keys of `waiting`, in order of arrival
  };
  using UserSet = std::set<link::UserId>;

  size_t max_connected(cluster::PoolId pool) const;
  bool connect(const Session& session, link::UserId user);
  void check_at(base::Instant time);
  /// Disconnects users that are not `busy`, and adds them to `gone`.
  void make_room(Users& users, size_t max, const UserSet& busy, UserSet& gone);
  void serve_queue(Users& users, size_t max);

  Turn& turn_;
  Pools& pools_;
  Backends& backends_;
  Clients& clients_;
  std::map<cluster::PoolId, Users> users_;
  base::Instant last_check_{};
  base::Instant next_check_ = base::kNever;
};

}  // namespace quorate::relay
