// InfoCommand: INFO, as if the pool were one server. The backends' data counters are added up, and
// the process fields are the proxy's own.
//
// A backend that does not reply is left out, so that a client's readiness check depends on no
// backend. If no backend replies, the reply has only the proxy's fields.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/pool_server.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class InfoCommand {
 public:
  InfoCommand(Core& relay, OwnReplies& replies, PoolServer& server)
      : relay_(relay), replies_(replies), server_(server) {}

  DispatchResult send(const Command& command);
  void render(const Session& session, const Join& join, std::string& out);

 private:
  /// `hidden` is the number of keys with a hidden prefix that the backends have counted.
  void append_info(const Session& session, const std::vector<std::string_view>& texts,
                   uint64_t hidden, std::string& out);

  Core& relay_;
  OwnReplies& replies_;
  PoolServer& server_;
  std::vector<link::Link*> links_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
