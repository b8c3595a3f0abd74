// Publications: the messages of scripts and transactions of replicated pools, from the moment their
// change is chosen until they are sent to a server.
//
// A message goes to the channel's home, or to another server if the home has no connection: proxies
// subscribe on all servers (subscriptions.h). It waits while no server can take it. It is sent once
// and never again, so it is lost if the connection breaks just then, as any message of Redis is.
//
// Called by Replication only.
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <string_view>

#include "backends/link/link.h"
#include "proxy/relay/serving_plan.h"

namespace quorate::relay {

class Relay;

class Publications {
 public:
  Publications(Relay& relay, cluster::PoolId pool) : relay_(relay), pool_(pool) {}

  /// `messages`: for redis::take_message(). They are dropped if kMostBytes are waiting already.
  void add(const std::string& messages);
  /// Sends what waits, in order. If something is left, the relay is woken a moment later.
  void send();

 private:
  static constexpr size_t kMostBytes = size_t{64} << 20;

  /// Returns nullptr if no server can take a message now.
  link::Link* link_for(std::string_view channel);

  Relay& relay_;
  const cluster::PoolId pool_;
  std::deque<std::string> waiting_;
  size_t sent_of_front_ = 0;
  size_t bytes_ = 0;
};

}  // namespace quorate::relay
