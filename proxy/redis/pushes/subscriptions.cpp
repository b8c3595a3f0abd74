#include "proxy/redis/pushes/subscriptions.h"

#include <algorithm>
#include <array>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

using link::Backend;
using link::LinkState;
using session::Subscriber;

namespace {

constexpr std::array<std::string_view, session::kTopicKinds> kSubscribe = {
    "SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"};
constexpr std::array<std::string_view, session::kTopicKinds> kUnsubscribe = {
    "UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE"};

size_t index_of(session::TopicKind kind) { return static_cast<size_t>(kind); }

bool is_keyspace_channel(std::string_view channel) {
  return channel.starts_with("__keyspace@") || channel.starts_with("__keyevent@");
}

/// Reads the bulk strings at the start of a feed's reply: "message", the channel, and so on.
class BulkReader {
 public:
  explicit BulkReader(std::string_view reply) : rest_(reply) {
    const size_t line_end = rest_.find("\r\n");
    rest_.remove_prefix(line_end == std::string_view::npos ? rest_.size() : line_end + 2);
  }
  /// Returns an empty view if no bulk string follows. (UNSUBSCRIBE without topics replies nil.)
  std::string_view next() {
    const size_t line_end = rest_.find("\r\n");
    if (!rest_.starts_with('$') || line_end == std::string_view::npos) return {};
    const auto length = base::parse_integer<size_t>(rest_.substr(1, line_end - 1));
    if (!length || *length > rest_.size() - line_end - 2) return {};
    const std::string_view bulk = rest_.substr(line_end + 2, *length);
    rest_.remove_prefix(std::min(rest_.size(), line_end + 4 + *length));
    return bulk;
  }

 private:
  std::string_view rest_;
};

}  // namespace

// --- topics ---

const std::string& Subscriptions::key_of(uint32_t pool, Kind kind, std::string_view name) {
  key_.assign(reinterpret_cast<const char*>(&pool), sizeof pool);
  key_.push_back(static_cast<char>('0' + index_of(kind)));
  key_.append(name);
  return key_;
}

Subscriptions::Topic* Subscriptions::find(uint32_t pool, Kind kind, std::string_view name) {
  const auto found = by_name_.find(key_of(pool, kind, name));
  return found != by_name_.end() ? topics_[found->second].get() : nullptr;
}

Subscriptions::Topic& Subscriptions::find_or_add(uint32_t pool, Kind kind, std::string_view name) {
  if (Topic* topic = find(pool, kind, name)) return *topic;
  uint32_t number = static_cast<uint32_t>(topics_.size());
  if (free_numbers_.empty()) {
    topics_.emplace_back();
  } else {
    number = free_numbers_.back();
    free_numbers_.pop_back();
  }
  topics_[number] = std::make_unique<Topic>(Topic{
      .number = number, .pool = pool, .kind = kind, .name = std::string(name), .subscribers = {}});
  by_name_.emplace(key_of(pool, kind, name), number);
  return *topics_[number];
}

/// Returns true if the message is a cluster's copy, which the channel's own node also sends.
bool Subscriptions::is_broadcast(uint32_t pool, std::string_view channel,
                                 const Backend& from) const {
  PoolRuntime& runtime = relay_.pools[pool];
  if (!runtime.plan->by_slot || is_keyspace_channel(channel)) return false;
  return &relay_.backends.for_key(runtime, channel) != &from;
}

/// Returns true if the backend's feed must subscribe to the topic.
bool Subscriptions::belongs(const Topic& topic, const Backend& backend) const {
  PoolRuntime& pool = relay_.pools[topic.pool];
  if (!pool.plan->by_slot || topic.kind != Kind::kShard) return true;
  return &relay_.backends.for_key(pool, topic.name) == &backend;
}

bool Subscriptions::comes_from_everywhere(const Topic& topic) const {
  return topic.kind == Kind::kPattern ||
         (topic.kind == Kind::kChannel && is_keyspace_channel(topic.name));
}

bool Subscriptions::has_home(const Topic& topic, const Backend& backend) const {
  // Invalidations come from the proxy, so their listeners outlive the loss of any backend.
  if (topic.kind == Kind::kChannel && topic.name == "__redis__:invalidate") return false;
  PoolRuntime& pool = relay_.pools[topic.pool];
  if (!comes_from_everywhere(topic)) return &relay_.backends.for_key(pool, topic.name) == &backend;
  return std::ranges::find(pool.plan->members, backend.number()) != pool.plan->members.end();
}

bool Subscriptions::is_used(uint32_t pool) const {
  return std::ranges::any_of(
      topics_, [pool](const auto& topic) { return topic != nullptr && topic->pool == pool; });
}

void Subscriptions::drop_if_unused(Topic& topic, Subscriber& last) {
  if (!topic.subscribers.empty() || !topic.candidates.empty()) return;
  for (uint32_t id = 0; id < feeds_.size(); ++id) {
    if (feeds_[id] == nullptr || feeds_[id]->topics.erase(topic.number) == 0) continue;
    Backend& backend = relay_.backends[id];
    feeds_[id]->errors.erase(topic.number);
    if (backend.feed().state() == LinkState::kClosed) continue;
    send(backend, *feeds_[id], {kUnsubscribe[index_of(topic.kind)], topic.name});
    last.unconfirmed.emplace_back(id, feeds_[id]->asked);
  }
  by_name_.erase(key_of(topic.pool, topic.kind, topic.name));
  free_numbers_.push_back(topic.number);
  topics_[topic.number].reset();
}

// --- subscribing and unsubscribing ---

Subscriptions::Verdict Subscriptions::prepare(Session& session, Kind kind,
                                              std::span<const std::string_view> names) {
  if (session.subscriber == nullptr) session.subscriber = std::make_unique<Subscriber>();
  Subscriber& subscriber = *session.subscriber;
  PoolRuntime& pool = relay_.pools[session.pool];
  if (subscriber.wanted.empty()) {
    for (const std::string_view name : names) {
      Topic& topic = find_or_add(session.pool, kind, name);
      // The command may repeat a name.
      if (!topic.candidates.empty() && topic.candidates.back() == session.id) continue;
      topic.candidates.push_back(session.id);
      subscriber.wanted.push_back(topic.number);
    }
  }
  const auto refuse = [&](std::string_view error) {
    refusal_ = error;
    release_wanted(session);
    return Verdict::kRefused;
  };
  for (const cluster::BackendId member : pool.plan->members) {
    Backend& backend = relay_.backends[member];
    const bool is_open = open_feed(backend);
    Feed& feed = feed_of(backend);
    for (const uint32_t number : subscriber.wanted) {
      const Topic& topic = *topics_[number];
      if (!is_open) {
        if (!has_home(topic, backend)) continue;
        refuse("ERR backend " + backend.label() + " unavailable");
        return Verdict::kLost;
      }
      if (!belongs(topic, backend)) continue;
      if (!feed.topics.contains(number)) subscribe(backend, feed, topic);
      const auto error = feed.errors.find(number);
      if (error != feed.errors.end()) return refuse(std::string(error->second));
    }
  }
  for (const cluster::BackendId member : pool.plan->members) {
    for (const uint32_t number : subscriber.wanted) {
      if (await_confirmation(session, relay_.backends[member], *topics_[number])) {
        return Verdict::kWait;
      }
    }
  }
  return Verdict::kReady;
}

/// Returns true if the session must wait for the backend to confirm the topic.
bool Subscriptions::await_confirmation(Session& session, const Backend& backend,
                                       const Topic& topic) {
  Feed& feed = feed_of(backend);
  const auto asked = feed.topics.find(topic.number);
  if (asked == feed.topics.end() || asked->second <= feed.answered) return false;
  feed.waiters.emplace_back(feed.asked, session.id);
  return true;
}

void Subscriptions::release_wanted(Session& session) {
  const auto wanted = std::exchange(session.subscriber->wanted, {});
  for (const uint32_t number : wanted) {
    std::erase(topics_[number]->candidates, session.id);
    drop_if_unused(*topics_[number], *session.subscriber);
  }
  session.subscriber->early.clear();
  session.subscriber->early_bytes = 0;
  session.subscriber->unconfirmed.clear();  // the client never subscribed, so it need not wait
}

bool Subscriptions::add(Session& session, Kind kind, std::string_view name) {
  Topic& topic = find_or_add(session.pool, kind, name);
  const auto place = static_cast<uint32_t>(topic.subscribers.size());
  auto& topics = session.subscriber->topics[index_of(kind)];
  const bool is_new = topics.emplace(topic.number, place).second;
  if (is_new) {
    relay_.facts.subscriber_counts.add(topic.pool, kind, name, topic.subscribers.empty());
    topic.subscribers.push_back(session.id);
  }
  auto& wanted = session.subscriber->wanted;  // in the order of the names
  if (!wanted.empty() && wanted.front() == topic.number) {
    wanted.pop_front();
    std::erase(topic.candidates, session.id);
  }
  return is_new;
}

void Subscriptions::send_early_messages(Session& session) {
  const auto early = std::exchange(session.subscriber->early, {});
  session.subscriber->early_bytes = 0;
  for (const std::string& message : early) relay_.output.push(session.id, message);
}

bool Subscriptions::has_received_all(Session& session) {
  if (session.subscriber == nullptr || !session.subscriber->any()) return true;
  Subscriber& subscriber = *session.subscriber;
  if (!std::exchange(subscriber.has_pinged, true)) {
    for (const cluster::BackendId member : relay_.pools[session.pool].plan->members) {
      Backend& backend = relay_.backends[member];
      if (backend.feed().state() == LinkState::kClosed) continue;
      Feed& feed = feed_of(backend);
      send(backend, feed, {"PING"});
      subscriber.unconfirmed.emplace_back(backend.number(), feed.asked);
    }
  }
  if (await_removals(session)) return false;
  subscriber.has_pinged = false;
  return true;
}

bool Subscriptions::remove(Session& session, Kind kind, std::string_view name) {
  Topic* topic = find(session.pool, kind, name);
  if (topic == nullptr || session.subscriber == nullptr) return false;
  auto& topics = session.subscriber->topics[index_of(kind)];
  const auto found = topics.find(topic->number);
  if (found == topics.end()) return false;
  // The last subscriber moves into the free place.
  const uint32_t place = found->second;
  const base::SlabId last = topic->subscribers.back();
  topic->subscribers[place] = last;
  topic->subscribers.pop_back();
  if (last != session.id) {
    Session* moved = relay_.clients.find(last);
    ASSERT(moved != nullptr);
    moved->subscriber->topics[index_of(kind)].find(topic->number)->second = place;
  }
  topics.erase(found);
  relay_.facts.subscriber_counts.remove(topic->pool, kind, topic->name, topic->subscribers.empty());
  drop_if_unused(*topic, *session.subscriber);
  return true;
}

bool Subscriptions::await_removals(Session& session) {
  auto& unconfirmed = session.subscriber->unconfirmed;
  while (!unconfirmed.empty()) {
    const auto [backend, number] = unconfirmed.back();
    Feed& feed = *feeds_[backend];
    // The request numbers restart when a feed is lost.
    if (feed.answered < number && number <= feed.asked) {
      feed.waiters.emplace_back(feed.asked, session.id);
      return true;
    }
    unconfirmed.pop_back();
  }
  return false;
}

std::vector<std::string_view> Subscriptions::names(const Session& session, Kind kind) const {
  std::vector<std::string_view> names;
  if (session.subscriber == nullptr) return names;
  for (const auto& [number, place] : session.subscriber->topics[index_of(kind)]) {
    names.push_back(topics_[number]->name);
  }
  std::ranges::sort(names);
  return names;
}

void Subscriptions::forget(Session& session) {
  if (session.subscriber == nullptr) return;
  release_wanted(session);
  for (const Kind kind : {Kind::kChannel, Kind::kPattern, Kind::kShard}) {
    auto& topics = session.subscriber->topics[index_of(kind)];
    while (!topics.empty()) {
      const std::string name = topics_[topics.begin()->first]->name;
      remove(session, kind, name);
    }
  }
  session.subscriber.reset();
}

// --- feeds ---

Subscriptions::Feed& Subscriptions::feed_of(const Backend& backend) {
  if (feeds_.size() <= backend.number()) feeds_.resize(backend.number() + 1);
  auto& feed = feeds_[backend.number()];
  if (feed == nullptr) feed = std::make_unique<Feed>();
  return *feed;
}

/// Returns false if the feed cannot be opened now.
bool Subscriptions::open_feed(Backend& backend) {
  if (!backend.available()) return false;
  link::Link& link = backend.feed();
  if (link.state() != LinkState::kClosed) return true;
  Feed& feed = feed_of(backend);
  // Sessions that waited for the lost connection get an error and do not wait again.
  if (relay_.turn.now() < link.times.not_before || relay_.turn.now() == feed.lost_at) return false;
  relay_.backends.open(link);
  for (const auto& topic : topics_) {
    if (topic == nullptr || topic->pool != backend.pool() || !belongs(*topic, backend)) continue;
    subscribe(backend, feed, *topic);
  }
  return true;
}

void Subscriptions::revive(Backend& backend) {
  if (!is_used(backend.pool())) return;
  const auto& members = relay_.pools[backend.pool()].plan->members;
  if (std::ranges::find(members, backend.number()) == members.end()) return;
  const bool was_open = backend.feed().state() != LinkState::kClosed;
  if (!open_feed(backend) || !was_open) return;
  Feed& feed = feed_of(backend);
  for (const auto& topic : topics_) {
    const bool is_shard = topic != nullptr && topic->kind == Kind::kShard;
    if (!is_shard || topic->pool != backend.pool()) continue;
    if (!belongs(*topic, backend)) {
      feed.topics.erase(topic->number);  // the server drops the subscription with the slot
      feed.errors.erase(topic->number);
    } else if (!feed.topics.contains(topic->number) || feed.errors.contains(topic->number)) {
      subscribe(backend, feed, *topic);
    }
  }
}

void Subscriptions::subscribe(Backend& backend, Feed& feed, const Topic& topic) {
  send(backend, feed, {kSubscribe[index_of(topic.kind)], topic.name});
  feed.topics[topic.number] = feed.asked;
  feed.subscribing.emplace_back(feed.asked, topic.number);
  feed.errors.erase(topic.number);
}

// Each request names one topic, so that it has one reply and an error identifies its topic.
void Subscriptions::send(Backend& backend, Feed& feed,
                         std::initializer_list<std::string_view> words) {
  bytes_.clear();
  wire::append_command(bytes_, words);
  relay_.requests.append(backend.feed(), bytes_);
  if (feed.asked == feed.answered) {
    feed.oldest = relay_.turn.now();
    relay_.turn.wake_in(backend.limits().wait_limit());
  }
  ++feed.asked;
}

bool Subscriptions::on_push(link::Link& link, const link::ReplyPiece& piece) {
  if (!link.is_feed() || link.framer.piece_is_push()) return false;
  on_piece(link, piece);
  return true;
}

void Subscriptions::on_backend_ready(Backend& backend, const link::Link& link) {
  if (!link.is_feed()) revive(backend);
}

void Subscriptions::on_plan() {
  relay_.backends.for_each([this](Backend& backend) {
    if (backend.available()) revive(backend);
  });
}

void Subscriptions::check_timeouts(Backend& backend) {
  if (backend.number() >= feeds_.size() || feeds_[backend.number()] == nullptr) return;
  link::Link& link = backend.feed();
  if (link.state() == LinkState::kClosed) {
    if (!backend.available()) return;
    revive(backend);
    return relay_.turn.wake_in(link.times.not_before - relay_.turn.now());
  }
  const Feed& feed = feed_of(backend);
  const base::Duration timeout = backend.limits().wait_limit();
  if (feed.asked == feed.answered) return;
  if (feed.oldest + timeout <= relay_.turn.now())
    return relay_.losses.drop(link, relay::LinkLoss::kStuck);
  relay_.turn.wake_in(feed.oldest + timeout - relay_.turn.now());
}

void Subscriptions::on_feed_lost(Backend& backend, bool misses) {
  Feed& feed = feed_of(backend);
  const auto waiters = std::move(feed.waiters);
  feed = Feed{};
  feed.lost_at = relay_.turn.now();
  for (const auto& [number, id] : waiters) relay_.clients.on_answer(id);
  if (misses) close_affected_subscribers(backend);
  if (!backend.available()) return;
  constexpr base::Duration kSoon = std::chrono::milliseconds(1);
  relay_.turn.wake_in(std::max(backend.feed().times.not_before - relay_.turn.now(), kSoon));
}

void Subscriptions::close_affected_subscribers(const Backend& backend) {
  const std::string error =
      "ERR backend " + backend.label() + " lost: messages may have been missed";
  for (const auto& topic : topics_) {
    if (topic == nullptr || topic->pool != backend.pool()) continue;
    if (!topic->subscribers.empty() && has_home(*topic, backend)) end_subscribers(*topic, error);
  }
}

void Subscriptions::end_subscribers(Topic& topic, std::string_view error) {
  bytes_.clear();
  wire::append_error(bytes_, error);
  for (const base::SlabId id : topic.subscribers) relay_.output.end_session(id, bytes_, true);
}

// --- replies and messages on feeds ---

void Subscriptions::on_piece(link::Link& link, const link::ReplyPiece& piece) {
  Feed& feed = feed_of(relay_.backends[link.backend()]);
  const Backend& backend = relay_.backends[link.backend()];
  link.requests().release_sent(relay_.chunks);
  if (piece.whole()) return on_feed_reply(feed, backend, piece.view());
  // Hold no more than a subscriber's output limit. A longer message closes the subscriber anyway.
  if (!feed.is_too_long) feed.held.append(piece.bytes, piece.size);
  if (feed.held.size() > limits::kSubscriberOutput) feed.is_too_long = true;
  if (!piece.last) return;
  const std::string whole = std::exchange(feed.held, {});
  if (!std::exchange(feed.is_too_long, false)) return on_feed_reply(feed, backend, whole);
  BulkReader reader(whole);
  const std::string_view what = reader.next();
  const Kind kind = what == "pmessage"   ? Kind::kPattern
                    : what == "smessage" ? Kind::kShard
                                         : Kind::kChannel;
  if (Topic* topic = find(backend.pool(), kind, reader.next())) {
    for (const base::SlabId id : topic->subscribers) relay_.output.cut_off_subscriber(id);
    for (const base::SlabId id : topic->candidates) relay_.output.cut_off_subscriber(id);
  }
}

void Subscriptions::on_feed_reply(Feed& feed, const Backend& backend, std::string_view reply) {
  if (reply.starts_with("-MOVED ")) {
    return on_answered(feed, "TRYAGAIN the channel's slot has moved to another node: try again");
  }
  if (reply.starts_with('-')) return on_answered(feed, reply.substr(1, reply.find("\r\n") - 1));
  BulkReader reader(reply);
  const std::string_view what = reader.next();
  const Kind kind = what == "message"    ? Kind::kChannel
                    : what == "pmessage" ? Kind::kPattern
                                         : Kind::kShard;
  if (kind == Kind::kShard && what != "smessage") return on_answered(feed, {});
  const std::string_view name = reader.next();
  if (kind != Kind::kShard) {
    const std::string_view channel = kind == Kind::kPattern ? reader.next() : name;
    if (is_broadcast(backend.pool(), channel, backend)) return;
  }
  if (Topic* topic = find(backend.pool(), kind, name)) deliver(*topic, reply);
}

void Subscriptions::on_answered(Feed& feed, std::string_view error) {
  if (feed.answered == feed.asked) return;  // the server sent a reply without a request
  ++feed.answered;
  feed.oldest = relay_.turn.now();
  if (!feed.subscribing.empty() && feed.subscribing.front().first == feed.answered) {
    const auto topic = feed.topics.find(feed.subscribing.front().second);
    feed.subscribing.pop_front();
    const bool is_current = topic != feed.topics.end() && topic->second == feed.answered;
    if (is_current && !error.empty()) feed.errors[topic->first] = error;
  }
  while (!feed.waiters.empty() && feed.waiters.front().first <= feed.answered) {
    const base::SlabId id = feed.waiters.front().second;
    feed.waiters.pop_front();
    relay_.clients.on_answer(id);
  }
}

void Subscriptions::deliver(Topic& topic, std::string_view message) {
  for (const base::SlabId id : topic.subscribers) relay_.output.push(id, message);
  for (const base::SlabId id : topic.candidates) {
    Session* session = relay_.clients.find(id);
    if (session == nullptr) continue;
    Subscriber& subscriber = *session->subscriber;
    if (subscriber.topics[index_of(topic.kind)].contains(topic.number)) continue;
    subscriber.early_bytes += message.size();
    if (subscriber.early_bytes > limits::kSubscriberOutput) {
      relay_.output.cut_off_subscriber(id);
    } else {
      subscriber.early.emplace_back(message);
    }
  }
}

}  // namespace quorate::redis
