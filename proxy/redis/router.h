// Router: passes a command to its family, by the command's wire::RouteClass. Dispatcher has already
// checked that the command may run now.
#pragma once

#include "proxy/redis/common/command.h"
#include "proxy/redis/parts/connection_families.h"

namespace quorate::redis {

struct RouterDependencies {
  Core& relay_;
  SharedParts& shared_;
  DataFamilies& data_;
  BlockingFamilies& blocking_;
  ConnectionFamilies& connection_;
};

class Router : RouterDependencies {
 public:
  explicit Router(const RouterDependencies& dependencies) : RouterDependencies(dependencies) {}

  DispatchResult route(const Command& command);

 private:
  /// Routes a command that keeps state on its backend connection.
  DispatchResult route_connection_bound(const Command& command);
  /// Routes SHUTDOWN, DEBUG, CONFIG SET and other commands that operate a server: to the backend of
  /// their key, or else to all backends. Only configured users may run these commands.
  DispatchResult route_admin(const Command& command);
};

}  // namespace quorate::redis
