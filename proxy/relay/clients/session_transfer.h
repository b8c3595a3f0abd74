// SessionTransfer: brings one worker's clients to a point at which another process can serve them.
//
// A client is *plain* if a MovedClient says all about it. From the construction on, no command of a
// plain client is dispatched. The client leaves when its earlier commands are answered and the
// replies are written. So each command runs in exactly one process, and in its order.
//
// Other clients go on as before: they are blocked, subscribed, tracking, monitoring, in a
// transaction, or in the middle of a large command. They leave as soon as they are plain.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "consensus/base/slab.h"
#include "consensus/base/time.h"
#include "proxy/relay/core.h"
#include "proxy/session/moved_client.h"

namespace quorate::relay {

class SessionTransfer final : private Pauses::Gate {
 public:
  explicit SessionTransfer(Core& core) : core_(core) { core_.pauses.set_gate(this); }
  ~SessionTransfer() override { core_.pauses.set_gate(nullptr); }
  SessionTransfer(const SessionTransfer&) = delete;
  SessionTransfer& operator=(const SessionTransfer&) = delete;

  /// Returns at most `max` sessions that can leave now; those with a waiting command come first.
  /// The caller asks after each turn, within Relay::handle().
  std::vector<Session*> ready(size_t max);
  /// Returns the state of a session from ready(). The session executes nothing more, and the caller
  /// closes its socket.
  session::MovedClient export_session(Session& session);

 private:
  bool holds(Session& session) override;
  void find_idle();

  Core& core_;
  std::map<uint64_t, base::SlabId> held_;  // by client id
  std::vector<base::SlabId> idle_;
  base::Instant next_search_{};
};

/// Returns false if the client must be closed, as a reload would close it, or because the pool no
/// longer has its protocol or database. Gives a new session the state of `client`, except `unread`.
bool import_session(Core& core, Session& session, const session::MovedClient& client);

}  // namespace quorate::relay
