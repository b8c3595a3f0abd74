// OwnCommands: sends PING or AUTH on an open link of any kind, so that no client notices it.
// Heartbeats and Reauthenticator call it.
#pragma once

#include <string_view>

#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/migration/interrupter.h"
#include "proxy/redis/pushes/feeds.h"

namespace quorate::redis {

class OwnCommands {
 public:
  OwnCommands(Core& relay, Feeds& feeds, Interrupter& interrupter)
      : relay_(relay), feeds_(feeds), interrupter_(interrupter) {}

  /// Returns false if the link takes no command now: it is blocked, or within MULTI or a value.
  /// The reply is dropped, and has no time limit. REQUIRES: the link is ready.
  bool send(link::Link& link, std::string_view request);
  /// Returns false unless the link is blocked, and its command can move to another link now.
  /// See Interrupter::move(). REQUIRES: the link is ready.
  bool move_blocked(link::Link& link, bool is_suspect);

 private:
  Core& relay_;
  Feeds& feeds_;
  Interrupter& interrupter_;
};

}  // namespace quorate::redis
