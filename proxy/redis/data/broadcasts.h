// Broadcasts: the commands that go to all backends of a pool, such as FLUSHALL, KEYS and SCRIPT
// LOAD.
#pragma once

#include <vector>

#include "backends/wire/route_class.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/databases.h"
#include "proxy/redis/data/scripts.h"

namespace quorate::redis {

class Broadcasts {
 public:
  Broadcasts(Core& relay, OwnReplies& replies, Databases& databases, Scripts& scripts)
      : relay_(relay), replies_(replies), databases_(databases), scripts_(scripts) {}

  /// Sends the command to every backend. `how` makes one reply of their replies.
  DispatchResult send(const Command& command, wire::ReplyJoin how);

 private:
  /// Sends so many requests on each link; see proxy/redis/common/hidden_keys.h.
  DispatchResult send_and_hide_keys(const Command& command, uint32_t requests);

  Core& relay_;
  OwnReplies& replies_;
  Databases& databases_;
  Scripts& scripts_;
  std::vector<link::Link*> links_;
};

}  // namespace quorate::redis
