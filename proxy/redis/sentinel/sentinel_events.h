// SentinelEvents: the subscriptions to +switch-master and the other events of a Sentinel. Each
// worker makes the events itself, from the difference between two plans. So they need no backend,
// and no client can publish one. A connection subscribes either to events or to the pool's
// channels.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/sentinel/sentinel_view.h"

namespace quorate::redis {

class SentinelEvents final : public Receiver {
 public:
  SentinelEvents(Core& relay, OwnReplies& replies)
      : Receiver(relay.receivers), relay_(relay), replies_(replies) {}

  /// Both return nothing if the command is about the pool's channels.
  Stop subscribe(Session& session, session::TopicKind kind, Arguments names);
  Stop unsubscribe(Session& session, session::TopicKind kind, Arguments names);

  /// Returns true if a pool emulates a Sentinel.
  bool has_pools() const { return !pools_.empty(); }
  void on_plan() override;

 private:
  void tell_changes(Session& session, const SentinelView& before, const SentinelView& now);
  void publish(Session& session, std::string_view channel, std::string_view text);

  Core& relay_;
  OwnReplies& replies_;
  std::map<cluster::PoolId, std::shared_ptr<const PoolPlan>> pools_;  // those with a Sentinel
};

}  // namespace quorate::redis
