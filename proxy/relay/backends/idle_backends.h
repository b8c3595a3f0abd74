// IdleBackends: closes an observer's connections to the backends that it does not use, so that the
// connections of a server follow its traffic, and not the number of proxies.
//
// A backend is *idle* in a worker if it owes no reply, and has sent nothing for link::kIdleAfter.
// Subscribers and blocked clients keep it in use by their PINGs (proxy/redis/links/heartbeats.h).
// A replica is in use while its primary is, because a settlement needs a feed that is subscribed.
//
// No probe would notice the death of an idle link, so the next request gets a new one. Only a link
// with a client's state stays, and the link_to_keep(). Called by Relay.
#pragma once

#include "proxy/relay/core.h"

namespace quorate::relay {

class IdleBackends {
 public:
  explicit IdleBackends(Core& core) : core_(core) {}

  void on_time();

 private:
  void note_use(link::Backend& backend);
  /// Returns nullptr, except in the first worker for a node of a Redis Cluster. No voter checks
  /// such a node, so only the close of a link tells of its death.
  const link::Link* link_to_keep(link::Backend& backend) const;
  void close_links(link::Backend& backend);

  Core& core_;
};

}  // namespace quorate::relay
