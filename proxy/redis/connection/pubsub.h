// PubSub: SUBSCRIBE, UNSUBSCRIBE, PUBLISH, their variants, and PUBSUB. Subscriptions
// (subscriptions.h) delivers the messages.
//
// The replies to SUBSCRIBE and UNSUBSCRIBE are messages too: they are pushes in RESP3, ignore
// CLIENT REPLY OFF, and keep their order among other messages. So these commands wait for all
// earlier replies.
#pragma once

#include <string>
#include <string_view>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/databases.h"
#include "proxy/redis/data/forwarder.h"
#include "proxy/redis/pushes/subscriptions.h"

namespace quorate::redis {

class PubSub {
 public:
  PubSub(Core& relay, Subscriptions& subscriptions, OwnReplies& replies, Databases& databases,
         Forwarder& forwarder)
      : relay_(relay),
        subscriptions_(subscriptions),
        replies_(replies),
        databases_(databases),
        forwarder_(forwarder) {}

  Progress subscribe(const Command& command, session::TopicKind kind);
  Progress unsubscribe(const Command& command, session::TopicKind kind);
  /// Sends PUBLISH or SPUBLISH to the channel's backend. The reply also counts the subscribers that
  /// the backend cannot see (subscriber_counts.h); inside MULTI or a script it does not.
  Progress publish(const Command& command);
  /// Answers PUBSUB, about the clients of this process.
  Progress describe(const Command& command);
  /// Returns nothing if a subscribed RESP2 client may run the command. Otherwise refuses the
  /// command.
  Stop check_subscriber_mode(const Command& command);

 private:
  /// Appends a confirmation: the word `what`, the topic, and the number of subscriptions.
  void append_subscription(const Session& session, std::string_view what,
                           const std::string_view* topic, session::TopicKind kind);
  /// Sends the reply to UNSUBSCRIBE when the backends have stopped sending the topics' messages.
  Progress finish_unsubscribe(Session& session);

  Core& relay_;
  Subscriptions& subscriptions_;
  OwnReplies& replies_;
  Databases& databases_;
  Forwarder& forwarder_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
