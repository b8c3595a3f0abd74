// Monitors: MONITOR. A client that says it gets the lines of every backend of the pool, each on a
// connection of its own, put together as they come: what the servers are told by anybody, and what
// scripts do there. So the addresses in them are of connections to the servers. Most of what
// proxies say of their own is left out; what a proxy answers alone reaches no server, and is not
// shown either.
//
// A connection that is lost ends it, after an error that says so: there would be a gap. A backend
// that comes later, or is back, is joined in. A client that does not read is closed as a subscriber
// is.
//
// Called by RedisDialect and Relay only.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "backends/link/backend.h"
#include "proxy/session/session.h"

namespace quorate::relay {

class Relay;

class Monitors {
 public:
  using Session = session::Session;

  explicit Monitors(Relay& relay) : relay_(relay) {}

  enum class Verdict : uint8_t {
    kReady,
    kWait,         ///< session.wait is set: dispatch the command again later
    kUnavailable,  ///< no backend is there
    kRefused,      ///< refusal() says why, an error without its "-"
  };
  /// MONITOR: kReady once all backends that are there have confirmed it.
  Verdict begin(Session& session);
  const std::string& refusal() const { return refusal_; }
  /// RESET, or the session is gone.
  void end(Session& session);

  /// A backend's answer to MONITOR; nothing: there will be none.
  void on_answer(Session& session, const link::Backend& backend, std::string_view answer);
  /// A line, or a piece of one, on a connection that is lent. False: it is of no monitor.
  bool on_line(const link::Link& link, const link::ReplyPiece& piece);
  void on_link_lost(Session& session, const link::Link& link);
  /// Some backend may be there (again).
  void revive();

 private:
  using Feed = session::Monitor::Feed;

  static Feed* feed_of(Session& session, const link::Backend& backend);
  bool listen_to_all(Session& session);

  Relay& relay_;
  std::vector<base::SlabId> sessions_;
  std::string refusal_;
};

}  // namespace quorate::relay
