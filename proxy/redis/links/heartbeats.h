// Heartbeats: finds the connections to Redis servers that have died without a sign, as when a NAT
// forgets them.
//
// A link that only listens (a feed, CLIENT TRACKING, MONITOR) gets a PING whenever it is silent.
// A blocked link takes no PING, and an observer has no regular probes. So there a main link gets
// the PING while a client waits.
//
// When any connection to a backend has died, the other idle links get one too, and blocked commands
// move to new links. LinkCloser::close_idle_links() has closed the links without state by then.
//
// A link that brings nothing after its PING is dropped, and its clients learn that in the usual
// way.
#pragma once

#include <map>

#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/links/own_commands.h"
#include "proxy/redis/pushes/topics.h"

namespace quorate::redis {

class Heartbeats final : public Receiver {
 public:
  Heartbeats(Core& relay, Topics& topics, OwnCommands& commands)
      : Receiver(relay.receivers), relay_(relay), topics_(topics), commands_(commands) {}

  void on_dead_connection(link::Backend& backend, bool is_silent) override;
  void on_time() override;

 private:
  void test_suspects();
  /// Returns true if the link needs another check.
  bool check(link::Link& link);
  bool listens(const link::Link& link) const;
  bool has_unwatched_waiters(link::Backend& backend) const;
  void ping(link::Link& link);

  Core& relay_;
  Topics& topics_;
  OwnCommands& commands_;
  std::map<cluster::BackendId, bool> suspects_;  // true if a dead connection was silent
  base::Instant next_test_{};
  base::Instant next_check_{};
};

}  // namespace quorate::redis
