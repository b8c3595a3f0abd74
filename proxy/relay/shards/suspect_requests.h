// Suspect requests: those that may have stalled or crashed their server. Sent again, they would
// take the next copy, too. So they end with an error (LinkCloser::end_suspect()).
//
// A request is suspect if it is dangerous (Dialect::is_dangerous()), was sent, has no reply, and
// belongs to the oldest unanswered turn of its link. LinkCloser::is_suspect() decides.
#pragma once

#include <algorithm>
#include <chrono>

#include "consensus/base/time.h"
#include "proxy/relay/shards/mutation.h"

namespace quorate::relay {

/// The requests that a server may have begun before it failed. Pure.
///
/// A server reads all turns that have arrived, and runs them before it writes any reply. So the
/// oldest turn counts together with those that were sent just after it, or while the server was
/// still working for other connections. The end of the connection is the server's last sign of
/// work, so after a crash all requests count.
struct OldestTurn {
  /// A server that works is assumed to read a connection within this time.
  static constexpr base::Duration kUntilRead = std::chrono::milliseconds(50);

  base::Instant oldest_sent_at;  ///< of the link's oldest unanswered request
  base::Instant heard;           ///< the server's last sign of work, at any worker

  bool includes(base::Instant sent_at) const {
    return sent_at - kUntilRead < std::max(oldest_sent_at, heard) &&
           !mutated(MarkerMutation::kRepeatSuspect);
  }
};

}  // namespace quorate::relay
