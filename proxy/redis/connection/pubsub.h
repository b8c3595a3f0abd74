// PubSub: SUBSCRIBE, UNSUBSCRIBE, PUBLISH, their variants, and PUBSUB. Feeds (pushes/feeds.h)
// brings the messages.
//
// The replies to SUBSCRIBE and UNSUBSCRIBE are messages too: they are pushes in RESP3, ignore
// CLIENT REPLY OFF, and keep their order among other messages. So these commands wait for all
// earlier replies.
//
// A command with more than limits::kTopicsAtOnce topics runs in steps, like several commands. Each
// step waits for the backends, so other clients get their turn.
#pragma once

#include <string>
#include <string_view>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/databases.h"
#include "proxy/redis/data/forwarder.h"
#include "proxy/redis/pushes/subscriptions.h"
#include "proxy/redis/quorum/publish_commands.h"

namespace quorate::redis {

struct PubSubDependencies {
  Core& relay_;
  Feeds& feeds_;
  Subscriptions& subscriptions_;
  OwnReplies& replies_;
  Databases& databases_;
  Forwarder& forwarder_;
};

class PubSub : PubSubDependencies {
 public:
  explicit PubSub(const PubSubDependencies& dependencies) : PubSubDependencies(dependencies) {}

  DispatchResult subscribe(const Command& command, session::TopicKind kind);
  DispatchResult unsubscribe(const Command& command, session::TopicKind kind);
  /// Continues a command that runs in steps. REQUIRES: session.has_topics_left().
  void next_step(Session& session);
  /// Sends PUBLISH or SPUBLISH to the channel's backend. The reply also counts the subscribers that
  /// the backend cannot see (subscriber_counts.h); inside MULTI or a script it does not.
  DispatchResult publish(const Command& command);
  /// Answers PUBSUB, about the clients of this process.
  DispatchResult describe(const Command& command);
  /// Returns nothing if a subscribed RESP2 client may run the command. Otherwise refuses the
  /// command.
  Stop check_subscriber_mode(const Command& command);

 private:
  DispatchResult begin_steps(const Command& command, session::TopicKind kind, bool unsubscribes);
  /// Returns nothing if the topics were added and confirmed to the client.
  Stop add_topics(Session& session, session::TopicKind kind, Arguments names);
  /// Removes `names`, or without names as many of the session's topics as one step may take.
  DispatchResult remove_topics(Session& session, session::TopicKind kind, Arguments names);
  DispatchResult list_topics(const Command& command, session::TopicKind kind);
  /// Appends a confirmation: the word `what`, the topic, and the number of subscriptions.
  void append_subscription(const Session& session, std::string_view what,
                           const std::string_view* topic, session::TopicKind kind);
  /// Sends the reply to UNSUBSCRIBE when the backends have stopped sending the topics' messages.
  DispatchResult finish_unsubscribe(Session& session);

  PublishCommands quorum_publish_{relay_, replies_};
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
