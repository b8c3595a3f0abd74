// Disconnects: the end of a client's input, and the end of its session.
//
// A server executes the commands that it has read, even if their client is gone. So a session
// outlives its socket until such commands are done, for at most request_timeout. At most
// limits::kDetachedSessions sessions are kept in this way.
#pragma once

#include <chrono>
#include <vector>

#include "proxy/relay/backends/link_closer.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/clients/joins.h"
#include "proxy/relay/clients/pauses.h"
#include "proxy/relay/clients/uploads.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/receiver.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct DisconnectsDependencies {
  Dialects& dialects_;
  Receivers& receivers_;
  Turn& turn_;
  Pools& pools_;
  Clients& clients_;
  Pauses& pauses_;
  Joins& joins_;
  LinkCloser& closer_;
  Uploads& uploads_;
};

class Disconnects : DisconnectsDependencies {
 public:
  explicit Disconnects(const DisconnectsDependencies& dependencies)
      : DisconnectsDependencies(dependencies) {}

  /// Handles a client that has closed its sending side.
  void on_end_of_input(Session& session);
  /// Handles a closed socket. Frees the session, unless it has commands left to execute.
  void on_closed(Session& session);
  /// Returns false if the session still has commands to execute. Otherwise frees the session.
  bool free_if_done(Session& session);
  /// Marks the input as ended. An incomplete command is dropped; complete commands still run.
  void end_input(Session& session);
  /// Frees the sessions without a socket whose time is over.
  void on_time();

 private:
  /// The time limit for a session without a socket, if the pool has no request_timeout.
  static constexpr base::Duration kLongestDetached = std::chrono::seconds(30);

  struct Detached {
    base::SlabId session;
    base::Instant until;
  };

  /// Returns true if the session has commands that a server would have executed by now. Blocking
  /// commands do not count.
  bool has_work_left(const Session& session);
  void forget(Session& session);
  static void discard_replies(Session& session);

  std::vector<Detached> detached_;  // sessions whose socket is gone
};

}  // namespace quorate::relay
