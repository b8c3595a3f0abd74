// AdminCommands: SHUTDOWN, DEBUG, CONFIG SET and other commands that operate a server. Only
// configured users may run these commands.
#pragma once

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/broadcasts.h"
#include "proxy/redis/data/forwarder.h"

namespace quorate::redis {

class AdminCommands {
 public:
  AdminCommands(Core& relay, OwnReplies& replies, Forwarder& forwarder, Broadcasts& broadcasts)
      : relay_(relay), replies_(replies), forwarder_(forwarder), broadcasts_(broadcasts) {}

  /// Sends the command to the backend of its key, or to all backends if the command has no key.
  DispatchResult send(const Command& command);

 private:
  Core& relay_;
  OwnReplies& replies_;
  Forwarder& forwarder_;
  Broadcasts& broadcasts_;
};

}  // namespace quorate::redis
