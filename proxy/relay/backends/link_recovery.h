// LinkRecovery: replaces or closes the links of a backend that has failed, was removed, or is no
// longer a primary. A worker never decides that a backend is unhealthy. It reports a LinkEvent, the
// control thread runs a health check, and the result comes back as BackendNews or as a new plan.
//
// A failover behind a virtual address takes two steps, as -READONLY alone proves nothing:
//
//   -READONLY --> renew_links(), in every worker: new commands use new connections, and no client
//        |        loses anything
//        +------> the health check connects again. If it finds another process, kReplaced closes
//                 the links to the old process (subscriptions, WATCH, tracking, blocked commands)
#pragma once

#include <string_view>

#include "proxy/relay/backends/backends.h"
#include "proxy/relay/backends/link_closer.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/shards/primaries.h"
#include "proxy/relay/shared/link_event.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct LinkRecoveryDependencies {
  Turn& turn_;
  Backends& backends_;
  Clients& clients_;
  LinkCloser& closer_;
  Primaries& primaries_;
  Dialects& dialects_;
  Receivers& receivers_;
};

class LinkRecovery : LinkRecoveryDependencies {
 public:
  explicit LinkRecovery(const LinkRecoveryDependencies& dependencies)
      : LinkRecoveryDependencies(dependencies) {}

  void on_news(cluster::BackendId id, BackendNews news);
  /// Closes the links of a backend that the plan no longer has, after their last replies.
  void on_removed(link::Backend& backend);
  /// Ends all that a removed backend still does, because `plan` gives its id to another server.
  void on_reused(link::Backend& backend, const BackendPlan& plan);
  /// Closes the links to former primaries, and asks the primaries for the reads of replicas that
  /// were dropped.
  void on_primaries_changed(const Primaries::Changes& changes);
  /// Replaces the links that the backend's only user has had, after their last replies.
  void on_new_users(link::Backend& backend);
  /// Replaces the links that hold no client's state, after their last replies, because
  /// needs_new_connections(). Reauthenticator (proxy/redis/links/) has the others.
  void on_new_login(link::Backend& backend, bool were_plain);
  /// Closes the links that wait without a time limit. An ejected backend may be frozen with open
  /// connections, and these links would then wait for ever. A link stays if it has received
  /// bytes after `unless_heard_after`.
  void close_waiting_links(link::Backend& backend, base::Instant unless_heard_after = base::kNever);
  /// Renews the backend's links if `replies` show that it has become a replica. The call comes
  /// before the delivery, so that the client's next command finds a new connection.
  void look_for_readonly(link::Link& link, std::string_view replies);

 private:
  /// A former primary that is alive answers the requests that it has got: it has either executed
  /// them before the switchover, or refuses them. The link is closed after its last reply.
  void leave_former_primary(link::Backend& former, link::Link& link);
  /// Closes all links. Those with commands that do not block get their replies first.
  void leave_address(link::Backend& backend);
  void reconnect_now(link::Backend& backend);
  /// Leaves the attempts to connect to the probes, unless this worker may still have a connection.
  void stop_reconnecting(link::Backend& backend);
  /// Closes the links to an unreachable host. Such a host closes nothing itself, and the backend
  /// may never be ejected. If one link still brings replies, only the overdue links are closed,
  /// and with them the silent ones that wait without a time limit.
  void abandon_links(link::Backend& backend);
  /// Returns false if the last reconnect was too recent. Commands in flight are answered on their
  /// old links; a lent link is closed when it is given back.
  bool renew_links(link::Backend& backend);
  /// Closes a link that no session has borrowed, after its last reply.
  void replace_link(link::Backend& backend, link::Link& link);
  void close_stale_links(link::Backend& backend);
};

}  // namespace quorate::relay
