// Timeouts: the time limits of a backend's links and requests, and the retry of a backend that is
// down. No request has a timer: each timer event checks the oldest requests of every link.
#pragma once

#include <vector>

#include "consensus/base/byte_chain.h"
#include "proxy/relay/backends/backends.h"
#include "proxy/relay/backends/lent_links.h"
#include "proxy/relay/backends/link_closer.h"
#include "proxy/relay/backends/links.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/receiver.h"
#include "proxy/relay/shards/primaries.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct TimeoutsDependencies {
  base::ChunkPool& chunks_;
  Receivers& receivers_;
  Turn& turn_;
  Backends& backends_;
  Clients& clients_;
  Links& links_;
  LinkCloser& closer_;
  LentLinks& lent_;
  Primaries& primaries_;
};

class Timeouts : TimeoutsDependencies {
 public:
  explicit Timeouts(const TimeoutsDependencies& dependencies)
      : TimeoutsDependencies(dependencies) {}

  /// Ends everything that is overdue at this backend, and requests the next timer event.
  void check(link::Backend& backend);

 private:
  void expire_link(link::Backend& backend, link::Link& link);
  void expire_request(link::Backend& backend, link::Link& link, link::Pending& pending, bool sent,
                      bool is_suspect);
  /// Fails the reads that have waited too long for a side link.
  void expire_deferred(link::Backend& backend);
  /// Resumes the sessions that have waited too long for a side link; their command is refused.
  void expire_side_waiters(link::Backend& backend);
  /// Reports a late reply, because only a health check can tell a busy server from a dead host.
  void watch_silence(link::Backend& backend, const link::Link& link);

  std::vector<link::Link*> open_links_;  // of the backend that is being checked
};

}  // namespace quorate::relay
