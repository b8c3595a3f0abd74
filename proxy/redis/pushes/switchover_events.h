// SwitchoverEvents: keeps the events `expired` and `evicted` in a switchover of an `async` pool.
// FeedMoves is the only caller.
//
// The new primary removes keys before a worker learns of its promotion, and the former primary then
// says `del`. So a worker with subscribers of events listens at the replicas from the start of the
// switchover. The former primary's messages wait from its first `del` until the feed has moved:
//
//   former primary    set a  del b      del c  MARK
//   new primary       set a  expired b  del c  MARK
//   delivered         set a  expired b  del c
#pragma once

#include <vector>

#include "proxy/redis/messages/message_queue.h"
#include "proxy/redis/pushes/fan_out.h"
#include "proxy/redis/pushes/feed_message.h"

namespace quorate::redis {

class Feeds;

class SwitchoverEvents {
 public:
  SwitchoverEvents(Core& relay, Topics& topics, Feeds& feeds, FanOut& fan_out)
      : relay_(relay), topics_(topics), feeds_(feeds), fan_out_(fan_out) {}

  void on_plan();
  void on_time();
  bool any() const { return !switchovers_.empty(); }
  bool any_in(uint32_t pool) const;
  /// Returns true if the message must not be delivered now.
  bool takes(const link::Backend& backend, const FeedMessage& message);
  /// Delivers the messages that wait, and closes the feeds of the servers that are still replicas.
  void end(const link::Backend& former);

 private:
  struct Switchover {
    link::Backend* former;
    base::Instant deadline;
    std::vector<link::Backend*> replicas{};
    MessageQueue held{};   ///< of the former primary
    MessageQueue ended{};  ///< the replicas' `expired` and `evicted`
  };

  void begin(const relay::ShardPlan& shard);
  void deliver(Switchover& switchover);
  void end_if(auto is_over);

  Core& relay_;
  Topics& topics_;
  Feeds& feeds_;
  FanOut& fan_out_;
  std::vector<Switchover> switchovers_;
};

}  // namespace quorate::redis
