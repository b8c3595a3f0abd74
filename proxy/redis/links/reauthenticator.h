// Reauthenticator: gives a backend's new login to the links that hold state for clients: feeds,
// WATCH, CLIENT TRACKING and MONITOR. They send AUTH, and so lose nothing. A blocked command moves
// to a new link. A server may end every connection whose token has expired or whose user is gone.
//
// Nothing happens until a new connection has passed its handshake. So the server knows the
// password, and the present TLS settings accept the server. If they refuse its certificate, the old
// links are closed.
#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/links/own_commands.h"

namespace quorate::redis {

class Reauthenticator final : public Receiver {
 public:
  Reauthenticator(Core& relay, OwnCommands& commands)
      : Receiver(relay.receivers), relay_(relay), commands_(commands) {}

  void on_new_login(link::Backend& backend, bool were_plain) override;
  void on_backend_ready(link::Backend& backend, const link::Link& link) override;
  void on_time() override;

 private:
  /// Connections are named by Link::opening().
  struct Change {
    uint64_t last_old = 0;    ///< the last connection before the change
    std::set<uint64_t> left;  ///< the connections that have the former login
    bool is_accepted = false;
    base::Instant due{};
  };

  void advance(link::Backend& backend, Change& change);
  /// Returns false if the link must be tried again later.
  bool renew(link::Backend& backend, link::Link& link);

  Core& relay_;
  OwnCommands& commands_;
  std::map<cluster::BackendId, Change> changes_;
  std::map<cluster::BackendId, uint64_t> last_plain_;  // the last connection before TLS began
};

}  // namespace quorate::redis
