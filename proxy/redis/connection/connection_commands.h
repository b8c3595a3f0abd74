// ConnectionCommands: AUTH, HELLO and RESET, which change the user or the protocol of a connection.
#pragma once

#include <string>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/pool_server.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/connection/users.h"
#include "proxy/redis/pushes/invalidations.h"
#include "proxy/redis/pushes/monitors.h"
#include "proxy/redis/pushes/subscriptions.h"

namespace quorate::redis {

struct ConnectionCommandsDependencies {
  Core& relay_;
  Subscriptions& subscriptions_;
  Invalidations& invalidations_;
  Monitors& monitors_;
  OwnReplies& replies_;
  PoolServer& server_;
  Users& users_;
};

class ConnectionCommands : ConnectionCommandsDependencies {
 public:
  explicit ConnectionCommands(const ConnectionCommandsDependencies& dependencies)
      : ConnectionCommandsDependencies(dependencies) {}

  DispatchResult auth(const Command& command);
  DispatchResult hello(const Command& command);
  DispatchResult reset(Session& session);

 private:
  /// Returns nothing if the password for `user` may be checked now.
  Stop admit_login(Session& session, std::string_view user, std::string_view password);
  /// Returns false if requests are still in flight. Otherwise changes the session's protocol. Each
  /// protocol has its own links, so a new request could overtake an old request.
  bool switch_flavor(Session& session, link::Flavor flavor);
  DispatchResult send_hello_reply(Session& session);

  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
