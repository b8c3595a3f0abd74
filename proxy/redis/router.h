// Router: passes a command to its family, by the command's wire::RouteClass. Dispatcher has already
// checked that the command may run now.
#pragma once

#include "proxy/redis/blocking/blocking.h"
#include "proxy/redis/busy/script_kills.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/connection/local_commands.h"
#include "proxy/redis/connection/pubsub.h"
#include "proxy/redis/connection/tracking_commands.h"
#include "proxy/redis/connection/transactions.h"
#include "proxy/redis/data/admin_commands.h"
#include "proxy/redis/data/broadcasts.h"
#include "proxy/redis/data/forwarder.h"
#include "proxy/redis/data/keyed_commands.h"
#include "proxy/redis/data/scans.h"
#include "proxy/redis/data/scripts.h"
#include "proxy/redis/data/split_commands.h"

namespace quorate::redis {

class Router {
 public:
  Router(Core& relay, OwnReplies& replies, Forwarder& forwarder, Scripts& scripts,
         KeyedCommands& keyed, SplitCommands& split, Broadcasts& broadcasts, AdminCommands& admin,
         Scans& scans, PubSub& pubsub, TrackingCommands& tracking, Blocking& blocking,
         LocalCommands& local, Transactions& transactions, ScriptKills& kills)
      : relay_(relay),
        replies_(replies),
        forwarder_(forwarder),
        scripts_(scripts),
        keyed_(keyed),
        split_(split),
        broadcasts_(broadcasts),
        admin_(admin),
        scans_(scans),
        pubsub_(pubsub),
        tracking_(tracking),
        blocking_(blocking),
        local_(local),
        transactions_(transactions),
        kills_(kills) {}

  DispatchResult route(const Command& command);

 private:
  /// Routes a command that keeps state on its backend connection.
  DispatchResult route_connection_bound(const Command& command);

  Core& relay_;
  OwnReplies& replies_;
  Forwarder& forwarder_;
  Scripts& scripts_;
  KeyedCommands& keyed_;
  SplitCommands& split_;
  Broadcasts& broadcasts_;
  AdminCommands& admin_;
  Scans& scans_;
  PubSub& pubsub_;
  TrackingCommands& tracking_;
  Blocking& blocking_;
  LocalCommands& local_;
  Transactions& transactions_;
  ScriptKills& kills_;
};

}  // namespace quorate::redis
