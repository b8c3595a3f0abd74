// Feeds: the connections on which this worker gets the messages of channels. A feed is one
// connection per backend, and subscribes to each topic once for all clients. Subscriptions and
// PubSub call this class, and FanOut gets its messages.
//
// The worker subscribes to every topic on every backend of the pool. PUBLISH goes to the channel's
// home, the backend that the pool's placement selects. But scripts, transactions and keyspace
// events publish on the backend where they run, and a home moves when the ring changes. Each
// message is published on one backend, so it still arrives once.
//
// Messages may be lost with a feed. The affected clients are closed, as if the server were gone.
// These are the subscribers of patterns, of keyspace events, and of channels whose home is that
// backend. Other clients stay, and the feed reconnects. In `all` and `quorum` pools, several feeds
// bring each message, and one of them may be lost: see shard_feeds.h and quorum_feeds.h.
//
// A Redis Cluster broadcasts each message to all nodes, so only the copy from the node with the
// channel's slot is delivered. A shard channel is subscribed to on that node only.
//
// A feed with a password speaks RESP3 if it can, because RESP2 allows a subscriber no AUTH.
//
// Every backend gets a copy of each name, so all larger work waits for room in the feeds' queues.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "proxy/redis/pushes/fan_out.h"
#include "proxy/redis/pushes/feed_message.h"
#include "proxy/redis/pushes/feed_moves.h"
#include "proxy/redis/pushes/keyspace_events.h"
#include "proxy/redis/pushes/quorum_feeds.h"
#include "proxy/redis/pushes/shard_feeds.h"
#include "proxy/redis/pushes/topics.h"

namespace quorate::redis {

class Feeds final : public Receiver {
 public:
  Feeds(Core& relay, Topics& topics) : Receiver(relay.receivers), relay_(relay), topics_(topics) {}

  enum class Verdict : uint8_t {
    kReady,    ///< the backends send messages of all topics
    kWait,     ///< the command is dispatched again later
    kRefused,  ///< the refusal has the error, without its "-"
    kLost,     ///< a backend is unavailable
  };
  /// Subscribes to the topics that the session's subscriber wants.
  OrWait<Verdict> subscribe(Session& session, std::string& refusal);
  /// Ends the subscriptions to a topic. Its `last` subscriber gets the requests to wait for.
  void unsubscribe(const Topic& topic, Subscriber& last);
  /// Frees the tables that are indexed by topic number, as far as their ends are unused.
  void shrink_tables();

  /// Returns true if the queue of a feed is full. The command must then return Wait::kBackend.
  bool await_room(Session& session);
  /// Returns true if the pool's feeds take removals, which may fill them beyond their bound.
  bool have_room_for_removals(uint32_t pool) const;
  /// Returns true if all messages published so far have arrived. Otherwise the command must
  /// return Wait::kQuestion. Call this before a topic is removed.
  bool has_received_all(Session& session);
  /// Returns true if a backend has not confirmed an UNSUBSCRIBE yet. The command must then return
  /// Wait::kQuestion.
  bool await_removals(Session& session);

  // For FeedMoves, KeyspaceEvents and ShardFeeds.
  /// Returns true if the pool's feeds may bring keyspace events, and subscribe to kEventChannel.
  bool has_events(uint32_t pool) const {
    return pools_with_events_.contains(pool) &&
           relay_.pools.plan().cluster_version >= kClusterVersionOfEventChannel;
  }
  /// Opens the feed if the pool has subscribers, and subscribes to the topics that the feed lacks.
  void revive(link::Backend& backend);
  /// Returns the request's number. Sends a command about a channel of the proxy on an open feed.
  uint64_t send_own(link::Backend& backend, std::string_view command, std::string_view channel) {
    send(backend, feed_of(backend), {command, channel});
    return feed_of(backend).asked;
  }
  /// Returns the request's number. REQUIRES: the backend's feed is open.
  uint64_t send_ping(link::Backend& backend);
  /// Delivers a keyspace event that has waited.
  void pass_on(const link::Backend& backend, std::string_view event, bool is_from_replica);
  /// Returns false if the backend takes no request now. Publishes on a channel of the proxy.
  bool publish_own(link::Backend& backend, std::string_view channel, std::string_view text);
  /// Reads the backend's mark for ShardFeeds::on_view(), if the backend takes a request now.
  void ask_for_view(link::Backend& backend, uint32_t join);
  /// Returns true if the backend's feed is open, and has a SUBSCRIBE for each topic.
  bool has_sent_all(link::Backend& backend) {
    return backend.feed().state() != link::LinkState::kClosed && !feed_of(backend).behind;
  }
  /// Returns true if the backend has confirmed all topics.
  bool is_confirmed(const link::Backend& backend) {
    const Feed& feed = feed_of(backend);
    return feed.asked != 0 && feed.answered == feed.asked && !feed.behind;
  }
  /// Returns true if a SUBSCRIBE may have been answered that this backend has not confirmed.
  bool lacks_topics(const link::Backend& backend) {
    const Feed& feed = feed_of(backend);
    return feed.answered < feed.skipped || feed.behind || has_refused_topic(feed);
  }

  /// Sends PING or AUTH on an open feed. The reply is dropped, and has no time limit.
  void send_quietly(link::Backend& backend, std::string_view request);

  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  /// Takes everything that arrives on a feed.
  bool on_push(link::Link& link, const link::ReplyPiece& piece) override;
  void on_feed_lost(link::Backend& backend, bool misses) override;
  void on_backend_ready(link::Backend& backend, const link::Link& link) override;
  void on_primary_changed(link::Backend& former, bool is_planned) override {
    if (!shards_.merges(former)) moves_.begin(former, is_planned);
  }
  void on_plan() override;
  bool needs(uint32_t pool) override { return moves_.any_in(pool); }
  void check_timeouts(link::Backend& backend) override;
  void on_time() override;
  void on_memory_renewed() override;

 private:
  // One backend's feed. Requests are numbered in the order sent.
  struct Feed {
    uint64_t asked = 0;
    uint64_t answered = 0;
    uint64_t timed = 0;                    // the last request that has a time limit
    uint64_t skipped = 0;                  // the last request for which a command has not waited
    base::Instant oldest{};                // start of the wait for the next reply
    base::Instant lost_at = base::kNever;  // end of the previous connection
    std::vector<uint64_t> subscribes;      // by topic: the number of its SUBSCRIBE, or 0
    std::unordered_map<uint32_t, std::string> errors;  // topic -> error reply to its SUBSCRIBE
    // The request number and the topic of each unanswered SUBSCRIBE.
    std::deque<std::pair<uint64_t, uint32_t>> subscribing;
    std::deque<std::pair<uint64_t, base::SlabId>> waiters;
    // The topics from this kind and name on may lack their SUBSCRIBE: see catch_up().
    std::optional<std::pair<TopicKind, std::string>> behind;
    std::string held;               // a message that arrives in pieces
    base::Reservation reservation;  // for the copies of `held`
    bool is_too_long = false;    // that message exceeds a subscriber's output limit, or max_memory
    uint64_t event_markers = 0;  // the number of the SUBSCRIBE of kEventChannel, or 0
    OwnEvents own_events;

    uint64_t subscribe_of(uint32_t topic) const {
      return topic < subscribes.size() ? subscribes[topic] : 0;
    }
    void forget(uint32_t topic) {
      if (topic < subscribes.size()) subscribes[topic] = 0;
      errors.erase(topic);
    }
  };

  /// Returns false if the session must wait, because a switchover is running.
  bool prepare_for_events(const Session& session);
  void subscribe_to_event_markers(link::Backend& backend, Feed& feed);
  void on_event_marker(link::Backend& backend, std::string_view text);
  bool has_refused_topic(const Feed& feed) const;
  /// Returns false if the feed cannot be opened now.
  bool open_feed(link::Backend& backend);
  bool is_broadcast(uint32_t pool, std::string_view channel, const link::Backend& from) const;
  bool belongs(const Topic& topic, const link::Backend& backend) const;
  /// Returns kReady if a SUBSCRIBE of the topic can do without this backend, whose feed is closed.
  OrWait<Verdict> judge_closed_feed(const Topic& topic, const link::Backend& backend);

  void on_piece(link::Link& feed, const link::ReplyPiece& piece);
  /// Subscribes to the topics that the feed lacks, as far as its queue has room.
  void catch_up(link::Backend& backend, Feed& feed);
  Feed& feed_of(const link::Backend& backend);
  bool is_silent(const link::Backend& backend);
  /// Returns true if the pool copies its messages, and a majority of its feeds meets `counts`.
  bool has_majority(uint32_t pool, auto counts);
  /// Returns true if no command waits for this feed, because enough others answer.
  bool is_skipped(const link::Backend& backend);
  void send_subscribe(link::Backend& backend, Feed& feed, const Topic& topic);
  void send(link::Backend& backend, Feed& feed, std::initializer_list<std::string_view> words);
  bool await_confirmation(Session& session, const link::Backend& backend, const Topic& topic);
  void on_answered(Feed& feed, link::Backend& backend, std::string_view error);
  void on_feed_reply(Feed& feed, link::Backend& backend, std::string_view reply);
  void on_message(const link::Backend& backend, const FeedMessage& message);

  Core& relay_;
  Topics& topics_;
  std::vector<std::unique_ptr<Feed>> feeds_;  // by backend
  std::set<uint32_t> pools_with_events_;      // a pool stays until it has no topic
  FanOut fan_out_{relay_, topics_};
  FeedMoves moves_{relay_, *this, fan_out_};
  ShardFeeds shards_{relay_, *this, fan_out_};
  KeyspaceEvents events_{relay_, *this, fan_out_};
  QuorumFeeds quorum_{relay_, fan_out_};
  std::vector<base::SlabId> flushing_;  // sessions that wait for moves_ or events_
  std::string bytes_;
};

}  // namespace quorate::redis
