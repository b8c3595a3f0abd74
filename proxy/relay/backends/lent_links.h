// LentLinks: takes side links and pinned links back from their sessions.
//
// A link returns to its backend when its last reply has arrived. A client can delay that: a lent
// link is read only as fast as its client reads. If other clients need the link, its replies are
// buffered instead, within max_client_output. If the replies do not fit and the client makes no
// progress, the client loses the link.
//
// A free link is closed after 30 s. The link that was used last is lent first, so a backend keeps
// only as many links as were in use at once.
#pragma once

#include <vector>

#include "proxy/relay/backends/backends.h"
#include "proxy/relay/backends/link_closer.h"
#include "proxy/relay/backends/links.h"
#include "proxy/relay/backends/sync_markers.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/clients/output.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct LentLinksDependencies {
  Turn& turn_;
  Pools& pools_;
  Backends& backends_;
  Clients& clients_;
  Output& output_;
  SyncMarkers& sync_markers_;
  Links& links_;
  LinkCloser& closer_;
};

class LentLinks : LentLinksDependencies {
 public:
  explicit LentLinks(const LentLinksDependencies& dependencies)
      : LentLinksDependencies(dependencies) {}

  /// Releases the session's pinned link as soon as its requests are answered.
  void unpin(Session& session);
  /// Closes the session's pinned link, and so ends the session's state on the server.
  void drop_pin(Session& session);
  /// Closes the session's pinned link as if it had been lost: Dialect::on_pin_lost() is called.
  void lose_pin(Session& session);
  /// Removes the oldest request of a lent link, because its reply is complete.
  void finish_request(link::Link& lent);
  /// Returns the link to its backend, unless the session still needs the link.
  void release_if_idle(Session& session, link::Link& lent);
  /// Returns the time at which a free link is closed.
  static base::Instant idle_deadline(const link::Link& free);
  /// Takes links away from stalled clients. `links` are the open links of the backend.
  void reclaim_stalled(link::Backend& backend, const std::vector<link::Link*>& links);

 private:
  /// Returns true if the link is free now, or will be free soon.
  bool reclaim(Session& holder, link::Link& lent, bool is_needed);
};

}  // namespace quorate::relay
