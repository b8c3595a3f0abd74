#include "proxy/redis/pushes/feeds.h"

#include <algorithm>
#include <array>
#include <chrono>

#include "backends/redis/shard_poll.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/quorum/message_writer.h"

namespace quorate::redis {

using link::Backend;
using link::LinkState;

namespace {

constexpr std::array<std::string_view, session::kTopicKinds> kSubscribe = {
    "SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"};
constexpr std::array<std::string_view, session::kTopicKinds> kUnsubscribe = {
    "UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE"};

/// Commands do not wait longer for a standby, or for a minority of a quorum pool.
constexpr base::Duration kSilentFeed = std::chrono::milliseconds(500);
constexpr base::Duration kLookAtHeldMessages = std::chrono::milliseconds(20);

bool is_own_channel(const PoolPlan& pool, std::string_view channel) {
  return pool.is_ack_channel(channel) || channel == kEventChannel;
}

}  // namespace

// --- the commands of clients ---

OrWait<Feeds::Verdict> Feeds::subscribe(Session& session, std::string& refusal) {
  const PoolPlan& pool = *relay_.pools[session.listener_pool].plan;
  if (moves_.any_in(session.listener_pool) || !prepare_for_events(session)) {
    relay_.primaries.resume_soon();
    return Wait::kPrimary;
  }
  // In a quorum pool, a majority of the feeds is enough.
  const auto opens = [this](auto node) { return open_feed(relay_.backends[node]); };
  const bool has_enough =
      pool.is_quorum() &&
      2 * static_cast<size_t>(std::ranges::count_if(pool.nodes, opens)) > pool.nodes.size();
  for (const cluster::BackendId node : shards_.servers_of(session.listener_pool)) {
    Backend& backend = relay_.backends[node];
    const bool is_open = open_feed(backend);
    Feed& feed = feed_of(backend);
    for (const uint32_t number : session.subscriber->wanted) {
      const Topic& topic = topics_[number];
      if (!is_open) {
        if (has_enough) continue;
        const OrWait<Verdict> verdict = judge_closed_feed(topic, backend);
        if (verdict.result == Verdict::kReady) continue;
        return verdict;
      }
      if (!belongs(topic, backend)) continue;
      if (feed.subscribe_of(number) == 0) send_subscribe(backend, feed, topic);
      const auto error = feed.errors.find(number);
      if (error == feed.errors.end() || shards_.is_standby(backend)) continue;
      refusal = error->second;
      return Verdict::kRefused;
    }
  }
  for (const cluster::BackendId node : shards_.servers_of(session.listener_pool)) {
    for (const uint32_t number : session.subscriber->wanted) {
      if (await_confirmation(session, relay_.backends[node], topics_[number])) {
        return Wait::kQuestion;
      }
    }
  }
  if (shards_.await_joiners(session)) return Wait::kQuestion;
  return Verdict::kReady;
}

bool Feeds::prepare_for_events(const Session& session) {
  const PoolPlan& pool = *relay_.pools[session.listener_pool].plan;
  const auto is_for_events = [this](uint32_t number) { return may_bring_events(topics_[number]); };
  if (pool.is_quorum() || pools_with_events_.contains(pool.id) ||
      std::ranges::none_of(session.subscriber->wanted, is_for_events)) {
    return true;
  }
  // The feeds may have missed its marker.
  for (const relay::ShardPlan& shard : pool.shards) {
    if (shard.is_switching_over && relay_.primaries.holds_commands(relay_.backends[shard.primary]))
      return false;
  }
  pools_with_events_.insert(pool.id);
  shards_.on_plan();
  return true;
}

OrWait<Feeds::Verdict> Feeds::judge_closed_feed(const Topic& topic, const Backend& backend) {
  if (shards_.is_standby(backend)) return Verdict::kReady;
  const bool is_home = has_home(relay_, topic, backend);
  if ((is_home || shards_.merges(backend)) && !relay_.primaries.has_other_primary(backend) &&
      relay_.primaries.waits_after_failure(backend)) {
    return Wait::kPrimary;
  }
  return is_home && !shards_.has_source(backend) ? Verdict::kLost : Verdict::kReady;
}

/// Returns true if the session must wait for the backend to confirm the topic.
bool Feeds::await_confirmation(Session& session, const Backend& backend, const Topic& topic) {
  Feed& feed = feed_of(backend);
  const uint64_t request = std::max(feed.subscribe_of(topic.number), shards_.open_request(backend));
  if (request <= feed.answered || is_skipped(backend)) return false;
  feed.waiters.emplace_back(feed.asked, session.id);
  return true;
}

void Feeds::unsubscribe(const Topic& topic, Subscriber& last) {
  for (uint32_t id = 0; id < feeds_.size(); ++id) {
    if (feeds_[id] == nullptr || feeds_[id]->subscribe_of(topic.number) == 0) continue;
    Backend& backend = relay_.backends[id];
    feeds_[id]->forget(topic.number);
    if (backend.feed().state() == LinkState::kClosed) continue;
    send(backend, *feeds_[id], {kUnsubscribe[index_of(topic.kind)], topic.name});
    // A feed answers in order, so its last request stands for the earlier ones.
    std::erase_if(last.unconfirmed, [id](const auto& request) { return request.first == id; });
    last.unconfirmed.emplace_back(id, feeds_[id]->asked);
  }
}

bool Feeds::await_room(Session& session) {
  return std::ranges::any_of(shards_.servers_of(session.listener_pool), [&](auto node) {
    link::Link& feed = relay_.backends[node].feed();
    return feed.state() != LinkState::kClosed && relay_.links.waits_for(session, feed);
  });
}

bool Feeds::have_room_for_removals(uint32_t pool) const {
  // Removals have room of their own, so that new subscriptions cannot keep them from their turn.
  return std::ranges::all_of(shards_.servers_of(pool), [this](auto node) {
    return relay_.backends[node].feed().is_within(3);
  });
}

bool Feeds::has_received_all(Session& session) {
  if (session.subscriber == nullptr || !session.subscriber->any()) return true;
  Subscriber& subscriber = *session.subscriber;
  if (!std::exchange(subscriber.has_pinged, true)) {
    for (const cluster::BackendId node : shards_.servers_of(session.listener_pool)) {
      Backend& backend = relay_.backends[node];
      if (backend.feed().state() == LinkState::kClosed) continue;
      subscriber.unconfirmed.emplace_back(backend.number(), send_ping(backend));
    }
  }
  if (await_removals(session)) return false;
  if (moves_.any_in(session.listener_pool) || events_.any_in(session.listener_pool)) {
    flushing_.push_back(session.id);
    relay_.turn.wake_in(kLookAtHeldMessages);
    return false;
  }
  if (shards_.await_messages(session)) return false;
  subscriber.has_pinged = false;
  return true;
}

bool Feeds::await_removals(Session& session) {
  auto& unconfirmed = session.subscriber->unconfirmed;
  while (!unconfirmed.empty()) {
    const auto [backend, number] = unconfirmed.back();
    Feed& feed = *feeds_[backend];
    // The request numbers restart when a feed is lost.
    if (feed.answered < number && number <= feed.asked && !is_skipped(relay_.backends[backend])) {
      feed.waiters.emplace_back(feed.asked, session.id);
      return true;
    }
    unconfirmed.pop_back();
  }
  return false;
}

void Feeds::shrink_tables() {
  const auto size = topics_.shrink();
  if (!size) return;
  for (const auto& feed : feeds_) {
    if (feed == nullptr) continue;
    feed->subscribes.resize(std::min(feed->subscribes.size(), *size));
    feed->subscribes.shrink_to_fit();
  }
}

// --- feeds ---

/// Returns true if the message is a cluster's copy, which the channel's own node also sends.
bool Feeds::is_broadcast(uint32_t pool, std::string_view channel, const Backend& from) const {
  PoolRuntime& runtime = relay_.pools[pool];
  if (!runtime.plan->by_slot || is_keyspace_channel(channel)) return false;
  return &relay_.backends.for_key(runtime, channel) != &from;
}

/// Returns true if the backend's feed must subscribe to the topic.
bool Feeds::belongs(const Topic& topic, const Backend& backend) const {
  PoolRuntime& pool = relay_.pools[topic.pool];
  // A client's UNSUBSCRIBE must not end the worker's own subscription.
  if (topic.kind == TopicKind::kChannel && is_own_channel(*pool.plan, topic.name)) return false;
  if (!pool.plan->by_slot || topic.kind != TopicKind::kShard) return true;
  return &relay_.backends.for_key(pool, topic.name) == &backend;
}

Feeds::Feed& Feeds::feed_of(const Backend& backend) {
  if (feeds_.size() <= backend.number()) feeds_.resize(backend.number() + 1);
  auto& feed = feeds_[backend.number()];
  if (feed == nullptr) feed = std::make_unique<Feed>();
  return *feed;
}

bool Feeds::open_feed(Backend& backend) {
  if (!backend.available()) return false;
  link::Link& link = backend.feed();
  if (link.state() != LinkState::kClosed) return true;
  Feed& feed = feed_of(backend);
  // Sessions that waited for the lost connection get an error and do not wait again.
  if (relay_.turn.now() < link.times.not_before || relay_.turn.now() == feed.lost_at) return false;
  relay_.backends.open(link);
  if (!relay_.backends.plan_of(backend.number()).password.empty())
    send(backend, feed, {"HELLO", "3"});
  feed.behind.emplace(TopicKind::kChannel, "");
  catch_up(backend, feed);
  return true;
}

bool Feeds::is_silent(const Backend& backend) {
  const Feed& feed = feed_of(backend);
  return feed.answered < feed.asked && feed.oldest + kSilentFeed <= relay_.turn.now();
}

bool Feeds::has_majority(uint32_t pool, auto counts) {
  const PoolPlan& plan = *relay_.pools[pool].plan;
  if (!copies_messages(relay_, plan)) return false;
  const auto count = std::ranges::count_if(plan.nodes, [&](cluster::BackendId node) {
    Backend& backend = relay_.backends[node];
    return backend.feed().state() == LinkState::kReady && counts(backend);
  });
  return static_cast<size_t>(count) >= majority_of_servers(plan);
}

bool Feeds::is_skipped(const Backend& backend) {
  const auto answers = [this](const Backend& other) { return !is_silent(other); };
  if (answers(backend) || (!shards_.is_standby(backend) && !has_majority(backend.pool(), answers)))
    return false;
  feed_of(backend).skipped = feed_of(backend).asked;
  return true;
}

void Feeds::revive(Backend& backend) {
  if (topics_.of_pool(backend.pool()).empty()) return;
  if (!std::ranges::contains(shards_.servers_of(backend.pool()), backend.number())) return;
  const bool was_open = backend.feed().state() != LinkState::kClosed;
  if (!open_feed(backend) || !was_open) return;
  Feed& feed = feed_of(backend);
  subscribe_to_event_markers(backend, feed);  // the cluster version may have risen
  if (!feed.behind || feed.behind->first == TopicKind::kShard)
    feed.behind.emplace(TopicKind::kShard, "");
  catch_up(backend, feed);
}

void Feeds::catch_up(Backend& backend, Feed& feed) {
  if (!backend.feed().takes_commands()) return;
  const auto topics = topics_.of_pool(backend.pool(), feed.behind->first, feed.behind->second);
  feed.behind.reset();
  for (const Topic& topic : topics) {
    if (!backend.feed().takes_commands()) {
      feed.behind.emplace(topic.kind, topic.name);
      return;
    }
    if (!belongs(topic, backend)) {
      feed.forget(topic.number);  // the server drops the subscription with the slot
    } else if (feed.subscribe_of(topic.number) == 0 || feed.errors.contains(topic.number)) {
      send_subscribe(backend, feed, topic);
    }
  }
  shards_.on_progress(backend);
}

void Feeds::subscribe_to_event_markers(Backend& backend, Feed& feed) {
  if (!has_events(backend.pool()) || feed.event_markers != 0) return;
  send(backend, feed, {"SUBSCRIBE", kEventChannel});
  feed.event_markers = feed.asked;
}

// A refused topic without subscribers gets none, unless a standby has refused it: see subscribe().
bool Feeds::has_refused_topic(const Feed& feed) const {
  return std::ranges::any_of(feed.errors, [this](const auto& refused) {
    return !topics_[refused.first].subscribers.empty();
  });
}

void Feeds::send_subscribe(Backend& backend, Feed& feed, const Topic& topic) {
  subscribe_to_event_markers(backend, feed);
  events_.before_subscribe(backend, topic);
  send(backend, feed, {kSubscribe[index_of(topic.kind)], topic.name});
  if (feed.subscribes.size() <= topic.number) feed.subscribes.resize(topic.number + 1);
  feed.subscribes[topic.number] = feed.asked;
  feed.subscribing.emplace_back(feed.asked, topic.number);
  feed.errors.erase(topic.number);
}

// Each request names one topic, so that it has one reply and an error identifies its topic.
void Feeds::send(Backend& backend, Feed& feed, std::initializer_list<std::string_view> words) {
  bytes_.clear();
  wire::append_command(bytes_, words);
  relay_.requests.append(backend.feed(), bytes_);
  if (feed.answered >= feed.timed) {
    feed.oldest = relay_.turn.now();
    relay_.turn.wake_in(std::min(backend.limits().wait_limit(), kSilentFeed));
  }
  feed.timed = ++feed.asked;
}

void Feeds::send_quietly(Backend& backend, std::string_view request) {
  Feed& feed = feed_of(backend);
  relay_.requests.append(backend.feed(), request);
  if (feed.asked++ == feed.answered) feed.oldest = relay_.turn.now();
}

uint64_t Feeds::send_ping(Backend& backend) {
  send(backend, feed_of(backend), {wire::own_spelling("PING")});
  return feed_of(backend).asked;
}

bool Feeds::publish_own(Backend& backend, std::string_view channel, std::string_view text) {
  link::Link* link = relay_.links.for_question(backend);
  if (link == nullptr) return false;
  bytes_.clear();
  wire::append_command(bytes_, {"PUBLISH", channel, text});
  relay_.requests.append(*link, bytes_);
  relay_.requests.expect(*link, {.detail = link->redis.database, .arrival = relay_.turn.now()});
  return true;
}

void Feeds::ask_for_view(Backend& backend, uint32_t join) {
  link::Link* link = relay_.links.for_question(backend);
  if (link == nullptr) return;
  const uint16_t of_pool = relay_.backends.plan_of(backend.number()).database;
  relay_.requests.select_database(*link, link::with_database(link->redis.database, 0));
  if (of_pool != 0) relay_.requests.send_select(*link, 0);
  bytes_.clear();
  ask_for_mark(bytes_);
  ++backend.counters.own_requests;
  relay_.requests.send(
      *link, bytes_, *this,
      {.slot = join, .detail = link->redis.database, .arrival = relay_.turn.now()});
  if (of_pool != 0) relay_.requests.send_select(*link, of_pool);
}

void Feeds::on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) {
  // The question is repeated like a lost marker.
  if (!piece.whole() || is_transient_error(piece.view())) return;
  const auto mark = mark_in(piece.view());
  shards_.on_view(relay_.backends.of(link), pending.slot,
                  mark ? std::optional(mark->view) : std::nullopt);
}

bool Feeds::on_push(link::Link& link, const link::ReplyPiece& piece) {
  if (!link.is_feed() || link.framer.piece_is_push()) return false;
  on_piece(link, piece);
  return true;
}

void Feeds::on_backend_ready(Backend& backend, const link::Link& link) {
  if (link.is_feed()) return shards_.on_progress(backend);
  // An open feed needs no attention, and lent links may open many times a second.
  if (!link.is_lent() || backend.feed().state() == LinkState::kClosed) revive(backend);
}

void Feeds::on_plan() {
  std::erase_if(pools_with_events_, [this](auto pool) { return topics_.of_pool(pool).empty(); });
  shards_.on_plan();
  events_.on_plan();
  quorum_.run();
  relay_.backends.for_each([this](Backend& backend) {
    if (backend.available()) revive(backend);
  });
}

void Feeds::on_time() {
  moves_.on_time();
  shards_.on_time();
  events_.run();
  quorum_.run();
  for (const base::SlabId id : std::exchange(flushing_, {})) relay_.clients.on_answer(id);
}

void Feeds::on_memory_renewed() {
  if (!fan_out_.is_interrupted()) return;
  fan_out_.resume();
  events_.run();
  shards_.run();
  quorum_.run();
}

void Feeds::check_timeouts(Backend& backend) {
  if (backend.number() >= feeds_.size() || feeds_[backend.number()] == nullptr) return;
  link::Link& link = backend.feed();
  if (link.state() == LinkState::kClosed) {
    if (!backend.available()) return;
    revive(backend);
    return relay_.turn.wake_in(link.times.not_before - relay_.turn.now());
  }
  Feed& feed = feed_of(backend);
  if (!feed.errors.empty() && shards_.is_standby(backend)) {
    if (has_refused_topic(feed)) return relay_.closer.drop(link, relay::LinkLoss::kGreeting);
    relay_.turn.wake_in(kSilentFeed);
  }
  const base::Duration timeout = backend.limits().wait_limit();
  if (feed.asked == feed.answered) return;
  if (feed.answered < feed.timed) {
    if (feed.oldest + timeout <= relay_.turn.now())
      return relay_.closer.drop(link, relay::LinkLoss::kStuck);
    relay_.turn.wake_at(feed.oldest + timeout);
  }
  relay_.turn.wake_at((is_silent(backend) ? relay_.turn.now() : feed.oldest) + kSilentFeed);
  if (!is_skipped(backend)) return;
  for (const auto& [number, id] : std::exchange(feed.waiters, {})) relay_.clients.on_answer(id);
}

void Feeds::on_feed_lost(Backend& backend, bool misses) {
  Feed& feed = feed_of(backend);
  const auto waiters = std::move(feed.waiters);
  feed = Feed{};
  feed.lost_at = relay_.turn.now();
  for (const auto& [number, id] : waiters) relay_.clients.on_answer(id);
  moves_.on_feed_lost(backend);
  shards_.on_feed_lost(backend);
  events_.on_feed_lost(backend);
  // This feed may have died long ago. A feed that was away since then cannot stand in for it.
  const auto was_there = [&](const Backend& other) {
    const base::Instant lost_at = feed_of(other).lost_at;
    return lost_at == base::kNever || lost_at <= backend.feed().times.last_received;
  };
  const bool has_others = shards_.merges(backend) || relay_.primaries.has_other_primary(backend) ||
                          has_majority(backend.pool(), was_there);
  if (misses && !has_others) fan_out_.close_affected_subscribers(backend);
  if (!backend.available()) return;
  constexpr base::Duration kSoon = std::chrono::milliseconds(1);
  relay_.turn.wake_in(std::max(backend.feed().times.not_before - relay_.turn.now(), kSoon));
}

// --- replies and messages on feeds ---

void Feeds::on_piece(link::Link& link, const link::ReplyPiece& piece) {
  Feed& feed = feed_of(relay_.backends[link.backend()]);
  Backend& backend = relay_.backends[link.backend()];
  link.requests().release_sent(relay_.chunks);
  if (feed.behind) catch_up(backend, feed);
  // A push of RESP3 differs only in its first byte, which is in the read buffer or in a carry.
  if (piece.first && *piece.bytes == '>') *const_cast<char*>(piece.bytes) = '*';
  if (piece.whole()) return on_feed_reply(feed, backend, piece.view());
  // Hold no more than a subscriber's output limit. A longer message closes the subscriber anyway.
  if (!feed.is_too_long) feed.held.append(piece.bytes, piece.size);
  // The copies are one subscriber's output, and the rest of an interrupted fan-out.
  if (feed.held.size() > limits::kSubscriberOutput ||
      !relay_.memory.reserve(feed.reservation, 2 * feed.held.size())) {
    feed.is_too_long = true;
  }
  if (!piece.last) return;
  const base::Reservation reservation = std::move(feed.reservation);
  const std::string whole = std::exchange(feed.held, {});
  if (!std::exchange(feed.is_too_long, false)) return on_feed_reply(feed, backend, whole);
  fan_out_.cut_off_subscribers(backend.pool(), whole);
}

void Feeds::on_feed_reply(Feed& feed, Backend& backend, std::string_view reply) {
  if (reply.starts_with("-MOVED ")) {
    return on_answered(feed, backend,
                       "TRYAGAIN the channel's slot has moved to another node: try again");
  }
  if (reply.starts_with('-'))
    return on_answered(feed, backend, reply.substr(1, reply.find("\r\n") - 1));
  const auto message = read_feed_message(reply);
  if (!message) return on_answered(feed, backend, {});
  if (moves_.takes(backend, *message)) return;
  on_message(backend, *message);
  fan_out_.pace(backend.feed());
}

void Feeds::on_message(const Backend& backend, const FeedMessage& message) {
  const PoolPlan& pool = *relay_.pools[backend.pool()].plan;
  const std::string_view channel = message.channel;
  const bool is_event = message.kind != TopicKind::kShard && is_keyspace_channel(channel);
  if (message.kind != TopicKind::kShard) {
    if (is_own_channel(pool, channel)) {
      if (message.kind != TopicKind::kChannel) return;
      if (channel == kEventChannel)
        on_event_marker(relay_.backends[backend.number()], message.payload);
      events_.on_own_message(backend, channel, message.payload);
      return shards_.on_own_message(backend, channel, message.payload);
    }
    if (is_broadcast(backend.pool(), channel, backend)) return;
  }
  if (shards_.ignores(backend)) return;
  const auto event = is_event ? read_keyspace_event(channel, message.payload) : std::nullopt;
  if (event && feed_of(backend).own_events.is_own(*event)) return;
  if (event && !events_.admits(backend, message, *event)) return;
  if (shards_.merges(backend)) return shards_.on_message(backend, message.bytes, is_event);
  const Topic* topic = topics_.find(backend.pool(), message.kind, message.topic);
  if (topic == nullptr) return;
  if (pool.is_quorum()) return quorum_.on_message(backend.pool(), topic->number, message);
  fan_out_.deliver(*topic, message.bytes);
}

// A client's script can forge a marker that has no end. But each script ends before the next reply.
void Feeds::on_event_marker(Backend& backend, std::string_view text) {
  Feed& feed = feed_of(backend);
  if (!feed.own_events.on_marker(text) || feed.answered != feed.asked) return;
  bytes_.clear();
  wire::append_command(bytes_, {wire::own_spelling("PING")});
  send_quietly(backend, bytes_);
}

void Feeds::pass_on(const Backend& backend, std::string_view event, bool is_from_replica) {
  if (shards_.merges(backend)) return shards_.on_message(backend, event, true);
  // A server that has left its shard, or the pool, is not merged any more.
  if (!is_from_replica) fan_out_.deliver(backend.pool(), event);
}

void Feeds::on_answered(Feed& feed, Backend& backend, std::string_view error) {
  if (feed.answered == feed.asked) return;  // the server sent a reply without a request
  ++feed.answered;
  feed.oldest = relay_.turn.now();
  feed.own_events = {};
  // The next SUBSCRIBE tries again.
  if (feed.answered == feed.event_markers && error.starts_with("BUSY")) feed.event_markers = 0;
  if (!feed.subscribing.empty() && feed.subscribing.front().first == feed.answered) {
    const uint32_t topic = feed.subscribing.front().second;
    feed.subscribing.pop_front();
    if (feed.subscribe_of(topic) == feed.answered && !error.empty()) feed.errors[topic] = error;
  }
  while (!feed.waiters.empty() && feed.waiters.front().first <= feed.answered) {
    const base::SlabId id = feed.waiters.front().second;
    feed.waiters.pop_front();
    relay_.clients.on_answer(id);
  }
  moves_.on_answered();
  events_.on_answered(backend, feed.answered);
  shards_.on_answered(backend, feed.answered);
  if (feed.answered != shards_.open_request(backend)) return;
  shards_.on_confirmed(backend, error.empty() && !has_refused_topic(feed));
}

}  // namespace quorate::redis
