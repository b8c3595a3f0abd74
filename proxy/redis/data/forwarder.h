// Forwarder: sends a command unchanged to one backend.
#pragma once

#include <string_view>

#include "proxy/redis/busy/script_gate.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/databases.h"

namespace quorate::redis {

class Forwarder {
 public:
  Forwarder(Core& relay, OwnReplies& replies, Databases& databases, ScriptGate& gate)
      : relay_(relay), replies_(replies), databases_(databases), gate_(gate) {}

  /// Sends the command on a link that suits its size.
  DispatchResult send(const Command& command, link::Backend& backend);
  /// Sends the command on a link of the kind `use`.
  DispatchResult send_on(const Command& command, link::Backend& backend, Use use);
  /// Sends CONFIG GET. A join collects the whole reply, so that its passwords can be masked.
  void send_config_get(const Command& command, link::Link& link);
  /// Sends a command of one word on the session's pinned link. The reply is dropped.
  void send_quietly(Session& session, std::string_view command);

 private:
  Core& relay_;
  OwnReplies& replies_;
  Databases& databases_;
  ScriptGate& gate_;
};

}  // namespace quorate::redis
