// LocalCommands: the commands about the connection or the proxy (RouteClass::kLocal). This class
// answers the simple commands, and passes the others to their families. The texts are those of
// redis-server 7.0, so that clients recognise them.
#pragma once

#include <optional>
#include <string>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/connection/client_commands.h"
#include "proxy/redis/connection/cluster_emulation.h"
#include "proxy/redis/connection/connection_commands.h"
#include "proxy/redis/connection/info_command.h"
#include "proxy/redis/connection/pubsub.h"
#include "proxy/redis/connection/users.h"
#include "proxy/redis/data/databases.h"
#include "proxy/redis/data/forwarder.h"
#include "proxy/redis/quorum/quorum_driver.h"

namespace quorate::redis {

struct LocalCommandsDependencies {
  Core& relay_;
  QuorumDriver& quorum_driver_;
  OwnReplies& replies_;
  Databases& databases_;
  Forwarder& forwarder_;
  Users& users_;
  InfoCommand& info_;
  PubSub& pubsub_;
  ClientCommands& client_;
  ConnectionCommands& connection_;
  ClusterEmulation& cluster_;
};

class LocalCommands : LocalCommandsDependencies {
 public:
  explicit LocalCommands(const LocalCommandsDependencies& dependencies)
      : LocalCommandsDependencies(dependencies) {}

  /// Returns nothing if the command may run, or be queued for EXEC. Otherwise the command waits, or
  /// is refused.
  Stop prepare(const Command& command);
  DispatchResult run(const Command& command);

 private:
  DispatchResult ping(const Command& command);
  /// Returns the kind of link for PING, or nothing if the proxy answers. With one backend, PING
  /// tests that backend. The test is skipped if the backend is serving other requests, or if the
  /// client's earlier requests will show a failure. A busy backend is tested on an open side link,
  /// because a server that runs a script may accept no new connection.
  std::optional<Use> use_for_ping(const Session& session);

  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
