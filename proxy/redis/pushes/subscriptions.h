// Subscriptions: adds this worker's clients to channels and patterns (topics.h), and removes them.
// Feeds subscribes at the backends. PubSub calls this class.
//
// SUBSCRIBE is answered after the backends have confirmed it, so every message published after the
// reply arrives. Until then the command waits and is dispatched again (relay/dialect.h). Messages
// that arrive meanwhile follow the reply. UNSUBSCRIBE waits twice: first for the messages published
// earlier, then for the confirmations, so that a later PUBLISH does not count this client.
//
// The subscriptions of a client that is gone are removed in steps of limits::kTopicsAtOnce, so that
// a client with millions of them delays nobody. PUBSUB counts them until then. Each new
// subscription removes two of them, so that clients cannot add them faster than they go.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/redis/pushes/feeds.h"
#include "proxy/redis/pushes/topics.h"

namespace quorate::redis {

class Subscriptions final : public Receiver {
 public:
  using Verdict = Feeds::Verdict;

  Subscriptions(Core& relay, Topics& topics, Feeds& feeds)
      : Receiver(relay.receivers), relay_(relay), topics_(topics), feeds_(feeds) {}

  /// Subscribes the feeds to `names`. Must return kReady before add() is called for these names.
  OrWait<Verdict> prepare(Session& session, TopicKind kind,
                          std::span<const std::string_view> names);
  /// Returns the error after kRefused.
  const std::string& refusal() const { return refusal_; }

  // These two do nothing if the session has the topic already, or lacks it.
  void add(Session& session, TopicKind kind, std::string_view name);
  void remove(Session& session, TopicKind kind, std::string_view name);
  /// Sends the messages that arrived while SUBSCRIBE waited. Call this after the reply.
  void send_early_messages(Session& session);
  /// Returns up to `max` of the session's topics, sorted. A view is valid until the session loses
  /// that topic.
  std::vector<std::string_view> names(const Session& session, TopicKind kind,
                                      size_t max = SIZE_MAX) const;
  /// Returns commands that subscribe to the session's topics. REQUIRES: session.is_subscribed().
  std::string commands_of(const Session& session) const;
  /// Removes all subscriptions of a session that has closed or sent RESET.
  void forget(Session& session);

  bool needs(uint32_t pool) override;
  void on_time() override;

 private:
  // The subscriptions of a client that is gone.
  struct Orphan {
    uint32_t pool;
    std::unique_ptr<Subscriber> subscriber;
    base::Reservation leaving;
  };

  void remove(Subscriber& subscriber, const Topic& topic);
  /// Returns the work that was done. Removes topics of the subscriber until the work reaches
  /// `max`. A topic counts 1, and 1 more for each KiB of its name.
  size_t remove_some(Subscriber& subscriber, size_t max);
  /// Returns false if a feed had no room. Does about `max` work, counted as in remove_some().
  bool remove_orphans(size_t max);
  void drop_if_unused(const Topic& topic, Subscriber& last);
  void release_wanted(Subscriber& subscriber);

  Core& relay_;
  Topics& topics_;
  Feeds& feeds_;
  std::deque<Orphan> orphans_;
  std::string refusal_;
};

}  // namespace quorate::redis
