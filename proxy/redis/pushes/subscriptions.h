// Subscriptions: the channels and patterns (topics) that this worker's clients have subscribed to.
// Messages arrive on feeds. A feed is one connection per backend, and subscribes to each topic once
// for all clients.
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
// SUBSCRIBE is answered after the backends have confirmed it, so every message published after the
// reply arrives. Until then the command waits and is dispatched again (relay/dialect.h). Messages
// that arrive meanwhile follow the reply. UNSUBSCRIBE waits twice: first for the messages published
// earlier, then for the confirmations, so that a later PUBLISH does not count this client.
//
// A Redis Cluster broadcasts each message to all nodes, so only the copy from the node with the
// channel's slot is delivered. A shard channel is subscribed to on that node only.
//
// The subscriptions of a client that is gone are removed in steps of limits::kTopicsAtOnce, so that
// a client with millions of them delays nobody. PUBSUB counts them until then. Each new
// subscription removes two of them, so that clients cannot add them faster than they go.
//
// Every backend gets a copy of each name, so all larger work waits for room in the feeds' queues.
#pragma once

#include <array>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <unordered_map>
#include <vector>

#include "backends/link/backend.h"
#include "consensus/base/short_list.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/pushes/fan_out.h"
#include "proxy/redis/pushes/feed_message.h"
#include "proxy/redis/pushes/feed_moves.h"
#include "proxy/redis/pushes/quorum_feeds.h"
#include "proxy/redis/pushes/shard_feeds.h"
#include "proxy/relay/shared/subscriber_counts.h"
#include "proxy/session/session.h"

namespace quorate::redis {

class Subscriptions final : public Receiver {
 public:
  using Kind = session::TopicKind;

  explicit Subscriptions(Core& relay) : Receiver(relay.receivers), relay_(relay) {}

  enum class Verdict : uint8_t {
    kReady,      ///< the backends send messages of all topics
    kWait,       ///< the command must return Wait::kQuestion
    kFull,       ///< the command must return Wait::kBackend
    kNoPrimary,  ///< the command must return Wait::kPrimary
    kRefused,    ///< refusal() has the error, without its "-"
    kLost,       ///< a backend is unavailable
  };
  /// Subscribes the feeds to `names`. Must return kReady before add() is called for these names.
  Verdict prepare(Session& session, Kind kind, std::span<const std::string_view> names);
  const std::string& refusal() const { return refusal_; }

  /// Returns true if the queue of a feed is full. The command must then return Wait::kBackend.
  bool await_room(Session& session);
  /// Returns true if the pool's feeds take removals, which may fill them beyond their bound.
  bool have_room_for_removals(uint32_t pool) const;

  /// Returns false if the session was subscribed already.
  bool add(Session& session, Kind kind, std::string_view name);
  /// Returns false if the session was not subscribed.
  bool remove(Session& session, Kind kind, std::string_view name);
  /// Sends the messages that arrived while SUBSCRIBE waited. Call this after the reply.
  void send_early_messages(Session& session);
  /// Returns true if all messages published so far have arrived. Otherwise the command must
  /// return Wait::kQuestion. Call this before remove().
  bool has_received_all(Session& session);
  /// Returns true if a backend has not confirmed a remove() yet. The command must then return
  /// Wait::kQuestion.
  bool await_removals(Session& session);
  /// Returns up to `max` of the session's topics, sorted. A view is valid until the session loses
  /// that topic.
  std::vector<std::string_view> names(const Session& session, Kind kind,
                                      size_t max = SIZE_MAX) const;
  /// Removes all subscriptions of a session that has closed or sent RESET.
  void forget(Session& session);

  // For FeedMoves, ShardFeeds and QuorumFeeds.
  /// Opens the feed if the pool has subscribers, and subscribes to the topics that the feed lacks.
  void revive(link::Backend& backend);
  /// Returns the request's number. Sends a command about a channel of the proxy on an open feed.
  uint64_t send_own(link::Backend& backend, std::string_view command, std::string_view channel) {
    send(backend, feed_of(backend), {command, channel});
    return feed_of(backend).asked;
  }
  /// Returns true if the backend's feed is open, and has a SUBSCRIBE for each topic.
  bool has_sent_all(link::Backend& backend) {
    return backend.feed().state() != link::LinkState::kClosed && !feed_of(backend).behind;
  }
  /// Returns true if the backend has confirmed all topics.
  bool is_confirmed(const link::Backend& backend) {
    const Feed& feed = feed_of(backend);
    return feed.asked != 0 && feed.answered == feed.asked && !feed.behind;
  }
  /// Closes the subscribers that may have missed messages of the backend, or of its shard.
  void close_affected_subscribers(const link::Backend& backend);
  void close_all_subscribers(uint32_t pool);
  void close_keyspace_subscribers(uint32_t pool);
  /// Returns false while an earlier message waits for memory. on_memory_renewed() ends that.
  bool can_deliver() const { return !fan_out_.is_interrupted(); }
  /// Sends a whole message of a feed to the subscribers of its topic.
  void deliver(uint32_t pool, std::string_view message);
  /// Returns the bound of the messages that wait for other feeds, for each of `parts` users.
  size_t max_waiting_bytes(size_t parts) const;

  /// Takes everything that arrives on a feed.
  bool on_push(link::Link& link, const link::ReplyPiece& piece) override;
  void on_feed_lost(link::Backend& backend, bool misses) override;
  void on_backend_ready(link::Backend& backend, const link::Link& link) override;
  void on_primary_changed(link::Backend& former, bool is_planned) override {
    if (!shards_.merges(former)) moves_.begin(former, is_planned);
  }
  void on_plan() override;
  bool needs(uint32_t pool) override;
  void check_timeouts(link::Backend& backend) override;
  void on_time() override;
  void on_memory_renewed() override;

 private:
  using Subscriber = session::Subscriber;
  using TopicKey = std::tuple<uint32_t, Kind, std::string_view>;  // pool, kind, name

  struct Topic {
    uint32_t number;
    uint16_t pool;
    Kind kind;
    std::string name;
    // These lists are not part of the topic's key.
    mutable base::ShortList<Subscriber> subscribers{};
    mutable base::ShortList<Subscriber> candidates{};  // their SUBSCRIBE is not answered

    TopicKey key() const { return {pool, kind, name}; }
  };
  struct ByKey {
    using is_transparent = void;
    bool operator()(const Topic& a, const Topic& b) const { return a.key() < b.key(); }
    bool operator()(const Topic& a, const TopicKey& b) const { return a.key() < b; }
    bool operator()(const TopicKey& a, const Topic& b) const { return a < b.key(); }
  };
  // The subscriptions of a client that is gone.
  struct Orphan {
    uint32_t pool;
    std::unique_ptr<Subscriber> subscriber;
    base::Reservation leaving;
  };
  // One backend's feed. Requests are numbered in the order sent.
  struct Feed {
    uint64_t asked = 0;
    uint64_t answered = 0;
    base::Instant oldest{};                // start of the wait for the next reply
    base::Instant lost_at = base::kNever;  // end of the previous connection
    std::vector<uint64_t> subscribes;      // by topic: the number of its SUBSCRIBE, or 0
    std::unordered_map<uint32_t, std::string> errors;  // topic -> error reply to its SUBSCRIBE
    // The request number and the topic of each unanswered SUBSCRIBE.
    std::deque<std::pair<uint64_t, uint32_t>> subscribing;
    std::deque<std::pair<uint64_t, base::SlabId>> waiters;
    // The topics from this kind and name on may lack their SUBSCRIBE: see catch_up().
    std::optional<std::pair<Kind, std::string>> behind;
    std::string held;               // a message that arrives in pieces
    base::Reservation reservation;  // for the copies of `held`
    bool is_too_long = false;  // that message exceeds a subscriber's output limit, or max_memory

    uint64_t subscribe_of(uint32_t topic) const {
      return topic < subscribes.size() ? subscribes[topic] : 0;
    }
    void forget(uint32_t topic) {
      if (topic < subscribes.size()) subscribes[topic] = 0;
      errors.erase(topic);
    }
  };

  const Topic* find(uint32_t pool, Kind kind, std::string_view name) const;
  const Topic& find_or_add(uint32_t pool, Kind kind, std::string_view name);
  /// Visits the pool's topics. `visit` must not add or remove a topic.
  template <class Visit>
  void for_each_topic(uint32_t pool, Visit&& visit) const;
  /// Frees the tables that are indexed by topic number, as far as their ends are unused.
  void shrink_tables();
  bool is_broadcast(uint32_t pool, std::string_view channel, const link::Backend& from) const;
  bool belongs(const Topic& topic, const link::Backend& backend) const;
  bool comes_from_everywhere(const Topic& topic) const;
  bool has_home(const Topic& topic, const link::Backend& backend) const;
  bool is_used(uint32_t pool) const;
  void close_subscribers(uint32_t pool, auto is_affected);
  /// Returns kReady if a SUBSCRIBE of the topic can do without this backend, whose feed is closed.
  Verdict judge_closed_feed(const Topic& topic, const link::Backend& backend);

  void on_piece(link::Link& feed, const link::ReplyPiece& piece);
  /// Subscribes to the topics that the feed lacks, as far as its queue has room.
  void catch_up(link::Backend& backend, Feed& feed);
  Feed& feed_of(const link::Backend& backend);
  bool open_feed(link::Backend& backend);
  bool is_silent(const link::Backend& backend);
  /// Returns true if the pool copies its messages, and a majority of its feeds meets `counts`.
  bool has_majority(uint32_t pool, auto counts);
  /// Returns true if no command waits for this feed, because enough others answer.
  bool is_skipped(const link::Backend& backend);
  void subscribe(link::Backend& backend, Feed& feed, const Topic& topic);
  void send(link::Backend& backend, Feed& feed, std::initializer_list<std::string_view> words);
  bool await_confirmation(Session& session, const link::Backend& backend, const Topic& topic);
  void remove(Subscriber& subscriber, const Topic& topic);
  /// Returns the work that was done. Removes topics of the subscriber until the work reaches
  /// `max`. A topic counts 1, and 1 more for each KiB of its name.
  size_t remove_some(Subscriber& subscriber, size_t max);
  /// Returns false if a feed had no room. Does about `max` work, counted as in remove_some().
  bool remove_orphans(size_t max);
  void drop_if_unused(const Topic& topic, Subscriber& last);
  void release_wanted(Subscriber& subscriber);
  void on_answered(Feed& feed, link::Backend& backend, std::string_view error);
  void on_feed_reply(Feed& feed, link::Backend& backend, std::string_view reply);
  void on_message(const link::Backend& backend, const FeedMessage& message);
  void deliver(const Topic& topic, std::string_view message);

  Core& relay_;
  // A tree, because clients can choose names that all have the same std::hash.
  std::set<Topic, ByKey> topics_;
  std::array<size_t, limits::kPools> glob_factors_{};  // the sum for the patterns of each pool
  std::vector<const Topic*> by_number_;                // nullptr if the number is free
  std::vector<uint32_t> free_numbers_;                 // a heap with the lowest number on top
  std::vector<std::unique_ptr<Feed>> feeds_;           // by backend
  std::deque<Orphan> orphans_;
  FanOut fan_out_{relay_};
  FeedMoves moves_{relay_, *this};
  ShardFeeds shards_{relay_, *this};
  QuorumFeeds quorum_{relay_, *this};
  std::string bytes_;
  std::string refusal_;
};

}  // namespace quorate::redis
