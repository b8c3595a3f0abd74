#include "proxy/redis/pushes/subscriptions.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <functional>

#include "backends/redis/costly_commands.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/release.h"
#include "proxy/redis/common/hidden_keys.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/message_writer.h"

namespace quorate::redis {

using link::Backend;
using link::LinkState;

namespace {

constexpr std::array<std::string_view, session::kTopicKinds> kSubscribe = {
    "SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"};
constexpr std::array<std::string_view, session::kTopicKinds> kUnsubscribe = {
    "UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE"};

/// A client with up to this many topics loses them at once when it is gone.
constexpr size_t kFewTopics = 64;
constexpr base::Duration kBetweenSteps = std::chrono::milliseconds(1);
constexpr base::Duration kWhileFeedIsFull = std::chrono::milliseconds(10);
/// A quorum pool goes on without a feed that has not answered for this long.
constexpr base::Duration kSilentFeed = std::chrono::milliseconds(500);
/// A pool's messages that wait for other feeds take about max_memory divided by this.
constexpr size_t kWaitingMessagesDivisor = 16;

/// Returns the work of adding or removing a topic. Every feed gets a copy of a long name.
size_t work_of(std::string_view name) { return 1 + name.size() / limits::kKiB; }

/// Returns the approximate memory of one subscription: its entries in the tables of the worker, the
/// process and the session, of which two have a copy of the name.
size_t subscription_bytes(std::string_view name) { return 256 + 2 * name.size(); }

size_t index_of(session::TopicKind kind) { return static_cast<size_t>(kind); }

/// Invalidations come from the proxy, so their listeners outlive the loss of any backend.
bool is_for_invalidations(session::TopicKind kind, std::string_view name) {
  return kind == session::TopicKind::kChannel && name == "__redis__:invalidate";
}

}  // namespace

// --- topics ---

const Subscriptions::Topic* Subscriptions::find(uint32_t pool, Kind kind,
                                                std::string_view name) const {
  const auto found = topics_.find(TopicKey{pool, kind, name});
  return found != topics_.end() ? &*found : nullptr;
}

const Subscriptions::Topic& Subscriptions::find_or_add(uint32_t pool, Kind kind,
                                                       std::string_view name) {
  if (const Topic* topic = find(pool, kind, name)) return *topic;
  if (kind == Kind::kPattern) glob_factors_[pool] += glob_factor(name);
  auto number = static_cast<uint32_t>(by_number_.size());
  if (free_numbers_.empty()) {
    by_number_.emplace_back();
  } else {
    std::ranges::pop_heap(free_numbers_, std::greater());
    number = free_numbers_.back();
    free_numbers_.pop_back();
  }
  by_number_[number] =
      &*topics_.insert({number, static_cast<uint16_t>(pool), kind, std::string(name)}).first;
  return *by_number_[number];
}

template <class Visit>
void Subscriptions::for_each_topic(uint32_t pool, Visit&& visit) const {
  auto topic = topics_.lower_bound(TopicKey{pool, Kind::kChannel, {}});
  for (; topic != topics_.end() && topic->pool == pool; ++topic) visit(*topic);
}

void Subscriptions::shrink_tables() {
  if (by_number_.size() < std::max(limits::kTopicsAtOnce, 4 * topics_.size())) return;
  size_t size = by_number_.size();
  while (size > 0 && by_number_[size - 1] == nullptr) --size;
  if (size > by_number_.size() / 2) return;
  const auto shrink = [size](auto& table) {
    table.resize(std::min(table.size(), size));
    table.shrink_to_fit();
  };
  std::erase_if(free_numbers_, [size](uint32_t number) { return number >= size; });
  std::ranges::make_heap(free_numbers_, std::greater());
  shrink(free_numbers_);
  shrink(by_number_);
  for (const auto& feed : feeds_) {
    if (feed != nullptr) shrink(feed->subscribes);
  }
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
  // A client's UNSUBSCRIBE must not end the worker's own subscription.
  if (topic.kind == Kind::kChannel && pool.plan->is_ack_channel(topic.name)) return false;
  if (!pool.plan->by_slot || topic.kind != Kind::kShard) return true;
  return &relay_.backends.for_key(pool, topic.name) == &backend;
}

bool Subscriptions::comes_from_everywhere(const Topic& topic) const {
  return topic.kind == Kind::kPattern ||
         (topic.kind == Kind::kChannel && is_keyspace_channel(topic.name));
}

bool Subscriptions::has_home(const Topic& topic, const Backend& backend) const {
  if (is_for_invalidations(topic.kind, topic.name)) return false;
  PoolRuntime& pool = relay_.pools[topic.pool];
  if (copies_messages(relay_, *pool.plan)) return true;
  if (!comes_from_everywhere(topic)) return &relay_.backends.for_key(pool, topic.name) == &backend;
  return std::ranges::find(pool.plan->nodes, backend.number()) != pool.plan->nodes.end() &&
         !pool.plan->is_off_ring(backend.number());
}

bool Subscriptions::is_used(uint32_t pool) const {
  const auto first = topics_.lower_bound(TopicKey{pool, Kind::kChannel, {}});
  return first != topics_.end() && first->pool == pool;
}

void Subscriptions::drop_if_unused(const Topic& topic, Subscriber& last) {
  if (!topic.subscribers.empty() || !topic.candidates.empty()) return;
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
  if (topic.kind == Kind::kPattern) glob_factors_[topic.pool] -= glob_factor(topic.name);
  by_number_[topic.number] = nullptr;
  free_numbers_.push_back(topic.number);
  std::ranges::push_heap(free_numbers_, std::greater());
  topics_.erase(topics_.find(topic.key()));
}

// --- subscribing and unsubscribing ---

Subscriptions::Verdict Subscriptions::prepare(Session& session, Kind kind,
                                              std::span<const std::string_view> names) {
  Subscriber& subscriber = session.own_subscriber();
  PoolRuntime& pool = relay_.pools[session.listener_pool];
  const auto refuse = [&](std::string_view error) {
    refusal_ = error;
    release_wanted(subscriber);
    return Verdict::kRefused;
  };
  if (subscriber.wanted.empty()) {
    if (await_room(session)) return Verdict::kFull;
    size_t work = 0;
    for (const std::string_view name : names) work += work_of(name);
    remove_orphans(2 * work);
    const size_t most_factors = std::max(kMaxGlobFactorSum, glob_factors_[session.listener_pool]);
    for (const std::string_view name : names) {
      const Topic& topic = find_or_add(session.listener_pool, kind, name);
      // The command may repeat a name.
      if (!topic.candidates.empty() && &topic.candidates.back() == &subscriber) continue;
      topic.candidates.push_back(subscriber);
      subscriber.topic_bytes += subscription_bytes(name);
      subscriber.wanted.push_back(topic.number);
    }
    if (glob_factors_[session.listener_pool] > most_factors &&
        (pool.plan->is_quorum() || pool.plan->has_shard_replicas())) {
      return refuse("ERR the pool has too many patterns that are more than a prefix");
    }
  }
  if (moves_.any_in(session.listener_pool)) {
    relay_.primaries.resume_soon();
    return Verdict::kNoPrimary;
  }
  // In a quorum pool, a majority of the feeds is enough.
  const auto opens = [this](auto node) { return open_feed(relay_.backends[node]); };
  const bool has_enough = pool.plan->is_quorum() &&
                          2 * static_cast<size_t>(std::ranges::count_if(pool.plan->nodes, opens)) >
                              pool.plan->nodes.size();
  for (const cluster::BackendId node : shards_.servers_of(session.listener_pool)) {
    Backend& backend = relay_.backends[node];
    const bool is_open = open_feed(backend);
    Feed& feed = feed_of(backend);
    for (const uint32_t number : subscriber.wanted) {
      const Topic& topic = *by_number_[number];
      if (!is_open) {
        const Verdict verdict = has_enough ? Verdict::kReady : judge_closed_feed(topic, backend);
        if (verdict == Verdict::kReady) continue;
        if (verdict == Verdict::kLost) release_wanted(subscriber);
        return verdict;
      }
      if (!belongs(topic, backend)) continue;
      if (feed.subscribe_of(number) == 0) subscribe(backend, feed, topic);
      const auto error = feed.errors.find(number);
      if (error != feed.errors.end()) return refuse(std::string(error->second));
    }
  }
  for (const cluster::BackendId node : shards_.servers_of(session.listener_pool)) {
    for (const uint32_t number : subscriber.wanted) {
      if (await_confirmation(session, relay_.backends[node], *by_number_[number])) {
        return Verdict::kWait;
      }
    }
  }
  return shards_.await_joiners(session) ? Verdict::kWait : Verdict::kReady;
}

Subscriptions::Verdict Subscriptions::judge_closed_feed(const Topic& topic,
                                                        const Backend& backend) {
  const bool is_home = has_home(topic, backend);
  if ((is_home || shards_.merges(backend)) && !relay_.primaries.has_other_primary(backend) &&
      relay_.primaries.waits_after_failure(backend)) {
    return Verdict::kNoPrimary;
  }
  return is_home && !shards_.has_source(backend) ? Verdict::kLost : Verdict::kReady;
}

bool Subscriptions::await_room(Session& session) {
  return std::ranges::any_of(shards_.servers_of(session.listener_pool), [&](auto node) {
    link::Link& feed = relay_.backends[node].feed();
    return feed.state() != LinkState::kClosed && relay_.links.waits_for(session, feed);
  });
}

/// Returns true if the session must wait for the backend to confirm the topic.
bool Subscriptions::await_confirmation(Session& session, const Backend& backend,
                                       const Topic& topic) {
  Feed& feed = feed_of(backend);
  const uint64_t request = std::max(feed.subscribe_of(topic.number), shards_.open_request(backend));
  if (request <= feed.answered || is_skipped(backend)) return false;
  feed.waiters.emplace_back(feed.asked, session.id);
  return true;
}

void Subscriptions::release_wanted(Subscriber& subscriber) {
  for (const uint32_t number : std::exchange(subscriber.wanted, {})) {
    const Topic& topic = *by_number_[number];
    topic.candidates.remove(subscriber);
    subscriber.topic_bytes -= subscription_bytes(topic.name);
    drop_if_unused(topic, subscriber);
  }
  subscriber.early.clear();
  subscriber.early_bytes = 0;
  subscriber.awaited_marker = 0;
  subscriber.unconfirmed.clear();  // the client never subscribed, so it need not wait
}

bool Subscriptions::add(Session& session, Kind kind, std::string_view name) {
  const Topic& topic = find_or_add(session.listener_pool, kind, name);
  Subscriber& subscriber = *session.subscriber;
  const bool is_new =
      subscriber.topics[index_of(kind)].try_emplace(topic.number, topic.subscribers.size()).second;
  if (is_new) {
    relay_.facts.subscriber_counts.add(topic.pool, kind, name, topic.subscribers.empty());
    topic.subscribers.push_back(subscriber);
    subscriber.topic_bytes += subscription_bytes(name);
  }
  auto& wanted = subscriber.wanted;  // in the order of the names
  if (!wanted.empty() && wanted.front() == topic.number) {
    wanted.pop_front();
    topic.candidates.remove(subscriber);
    subscriber.topic_bytes -= subscription_bytes(name);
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
    for (const cluster::BackendId node : shards_.servers_of(session.listener_pool)) {
      Backend& backend = relay_.backends[node];
      if (backend.feed().state() == LinkState::kClosed) continue;
      Feed& feed = feed_of(backend);
      send(backend, feed, {"Ping"});  // MONITOR hides this spelling
      subscriber.unconfirmed.emplace_back(backend.number(), feed.asked);
    }
  }
  if (await_removals(session) || shards_.await_messages(session)) return false;
  subscriber.has_pinged = false;
  return true;
}

bool Subscriptions::remove(Session& session, Kind kind, std::string_view name) {
  const Topic* topic = find(session.listener_pool, kind, name);
  if (topic == nullptr || session.subscriber == nullptr) return false;
  if (!session.subscriber->topics[index_of(kind)].contains(topic->number)) return false;
  remove(*session.subscriber, *topic);
  if (!session.is_subscribed()) shrink_tables();
  return true;
}

void Subscriptions::remove(Subscriber& subscriber, const Topic& topic) {
  const size_t kind = index_of(topic.kind);
  auto& topics = subscriber.topics[kind];
  // The last subscriber moves into the free place.
  const uint32_t place = topics.at(topic.number);
  topic.subscribers.back().topics[kind].at(topic.number) = place;
  topic.subscribers.remove_at(place);
  topics.erase(topic.number);
  if (topics.empty()) base::release(topics);
  subscriber.topic_bytes -= subscription_bytes(topic.name);
  relay_.facts.subscriber_counts.remove(topic.pool, topic.kind, topic.name,
                                        topic.subscribers.empty());
  drop_if_unused(topic, subscriber);
}

size_t Subscriptions::remove_some(Subscriber& subscriber, size_t max) {
  size_t removed = 0;
  for (const auto& topics : subscriber.topics) {
    while (removed < max && !topics.empty()) {
      const Topic& topic = *by_number_[topics.begin()->first];
      removed += work_of(topic.name);
      remove(subscriber, topic);
    }
  }
  return removed;
}

bool Subscriptions::await_removals(Session& session) {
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

std::vector<std::string_view> Subscriptions::names(const Session& session, Kind kind,
                                                   size_t max) const {
  std::vector<std::string_view> names;
  if (session.subscriber == nullptr) return names;
  for (const auto& [number, place] : session.subscriber->topics[index_of(kind)]) {
    if (names.size() == max) break;
    names.push_back(by_number_[number]->name);
  }
  std::ranges::sort(names);
  return names;
}

void Subscriptions::forget(Session& session) {
  if (session.subscriber == nullptr) return;
  std::unique_ptr<Subscriber> subscriber = std::move(session.subscriber);
  subscriber->session = {};
  subscriber->rest.reset();
  release_wanted(*subscriber);
  if (have_room_for_removals(session.listener_pool)) remove_some(*subscriber, kFewTopics);
  if (!subscriber->any()) return;
  Orphan& orphan = orphans_.emplace_back(
      Orphan{.pool = session.listener_pool, .subscriber = std::move(subscriber), .leaving = {}});
  orphan.leaving.resize(relay_.facts.memory.leaving, orphan.subscriber->topic_bytes);
  relay_.turn.wake_in(kBetweenSteps);
}

bool Subscriptions::have_room_for_removals(uint32_t pool) const {
  // Removals have room of their own, so that new subscriptions cannot keep them from their turn.
  return std::ranges::all_of(shards_.servers_of(pool), [this](auto node) {
    return relay_.backends[node].feed().is_within(3);
  });
}

bool Subscriptions::remove_orphans(size_t max) {
  for (size_t done = 0; done < max && !orphans_.empty();) {
    Orphan& orphan = orphans_.front();
    if (!have_room_for_removals(orphan.pool)) {
      orphans_.push_back(std::move(orphan));  // another pool's feeds may have room
      orphans_.pop_front();
      return false;
    }
    done += remove_some(*orphan.subscriber, std::min(max - done, kFewTopics));
    orphan.leaving.resize(relay_.facts.memory.leaving, orphan.subscriber->topic_bytes);
    if (orphan.subscriber->any()) continue;
    orphans_.pop_front();
    if (orphans_.empty()) shrink_tables();
  }
  return true;
}

void Subscriptions::on_time() {
  moves_.on_time();
  shards_.on_time();
  quorum_.run();
  const bool had_room = remove_orphans(limits::kTopicsAtOnce);
  if (!orphans_.empty()) relay_.turn.wake_in(had_room ? kBetweenSteps : kWhileFeedIsFull);
}

void Subscriptions::on_memory_renewed() {
  if (!fan_out_.is_interrupted()) return;
  fan_out_.resume();
  shards_.run();
  quorum_.run();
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
  feed.behind.emplace(Kind::kChannel, "");
  catch_up(backend, feed);
  return true;
}

bool Subscriptions::is_silent(const Backend& backend) {
  const Feed& feed = feed_of(backend);
  return feed.answered < feed.asked && feed.oldest + kSilentFeed <= relay_.turn.now();
}

bool Subscriptions::has_majority(uint32_t pool, auto counts) {
  const PoolPlan& plan = *relay_.pools[pool].plan;
  if (!copies_messages(relay_, plan)) return false;
  const auto count = std::ranges::count_if(plan.nodes, [&](cluster::BackendId node) {
    Backend& backend = relay_.backends[node];
    return backend.feed().state() == LinkState::kReady && counts(backend);
  });
  return static_cast<size_t>(count) >= majority_of_servers(plan);
}

bool Subscriptions::is_skipped(const Backend& backend) {
  return is_silent(backend) &&
         has_majority(backend.pool(), [this](const Backend& other) { return !is_silent(other); });
}

void Subscriptions::revive(Backend& backend) {
  if (!is_used(backend.pool())) return;
  if (std::ranges::count(shards_.servers_of(backend.pool()), backend.number()) == 0) return;
  const bool was_open = backend.feed().state() != LinkState::kClosed;
  if (!open_feed(backend) || !was_open) return;
  Feed& feed = feed_of(backend);
  if (!feed.behind || feed.behind->first == Kind::kShard) feed.behind.emplace(Kind::kShard, "");
  catch_up(backend, feed);
}

void Subscriptions::catch_up(Backend& backend, Feed& feed) {
  if (!backend.feed().takes_commands()) return;
  auto topic =
      topics_.lower_bound(TopicKey{backend.pool(), feed.behind->first, feed.behind->second});
  feed.behind.reset();
  for (; topic != topics_.end() && topic->pool == backend.pool(); ++topic) {
    if (!backend.feed().takes_commands()) {
      feed.behind.emplace(topic->kind, topic->name);
      return;
    }
    if (!belongs(*topic, backend)) {
      feed.forget(topic->number);  // the server drops the subscription with the slot
    } else if (feed.subscribe_of(topic->number) == 0 || feed.errors.contains(topic->number)) {
      subscribe(backend, feed, *topic);
    }
  }
  shards_.on_progress(backend);
}

void Subscriptions::subscribe(Backend& backend, Feed& feed, const Topic& topic) {
  send(backend, feed, {kSubscribe[index_of(topic.kind)], topic.name});
  if (feed.subscribes.size() <= topic.number) feed.subscribes.resize(topic.number + 1);
  feed.subscribes[topic.number] = feed.asked;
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
    relay_.turn.wake_in(std::min(backend.limits().wait_limit(), kSilentFeed));
  }
  ++feed.asked;
}

bool Subscriptions::on_push(link::Link& link, const link::ReplyPiece& piece) {
  if (!link.is_feed() || link.framer.piece_is_push()) return false;
  on_piece(link, piece);
  return true;
}

void Subscriptions::on_backend_ready(Backend& backend, const link::Link& link) {
  if (link.is_feed()) return shards_.on_progress(backend);
  // An open feed needs no attention, and lent links may open many times a second.
  if (!link.is_lent() || backend.feed().state() == LinkState::kClosed) revive(backend);
}

void Subscriptions::on_plan() {
  shards_.on_plan();
  quorum_.run();
  relay_.backends.for_each([this](Backend& backend) {
    if (backend.available()) revive(backend);
  });
}

bool Subscriptions::needs(uint32_t pool) {
  return moves_.any_in(pool) || std::ranges::count(orphans_, pool, &Orphan::pool) != 0;
}

void Subscriptions::check_timeouts(Backend& backend) {
  if (backend.number() >= feeds_.size() || feeds_[backend.number()] == nullptr) return;
  link::Link& link = backend.feed();
  if (link.state() == LinkState::kClosed) {
    if (!backend.available()) return;
    revive(backend);
    return relay_.turn.wake_in(link.times.not_before - relay_.turn.now());
  }
  Feed& feed = feed_of(backend);
  const base::Duration timeout = backend.limits().wait_limit();
  if (feed.asked == feed.answered) return;
  if (feed.oldest + timeout <= relay_.turn.now())
    return relay_.closer.drop(link, relay::LinkLoss::kStuck);
  relay_.turn.wake_at(feed.oldest + timeout);
  relay_.turn.wake_at((is_silent(backend) ? relay_.turn.now() : feed.oldest) + kSilentFeed);
  if (!is_skipped(backend)) return;
  for (const auto& [number, id] : std::exchange(feed.waiters, {})) relay_.clients.on_answer(id);
}

void Subscriptions::on_feed_lost(Backend& backend, bool misses) {
  Feed& feed = feed_of(backend);
  const auto waiters = std::move(feed.waiters);
  feed = Feed{};
  feed.lost_at = relay_.turn.now();
  for (const auto& [number, id] : waiters) relay_.clients.on_answer(id);
  moves_.on_feed_lost(backend);
  shards_.on_feed_lost(backend);
  const bool has_others = shards_.merges(backend) || relay_.primaries.has_other_primary(backend) ||
                          has_majority(backend.pool(), [](const Backend&) { return true; });
  if (misses && !has_others) close_affected_subscribers(backend);
  if (!backend.available()) return;
  constexpr base::Duration kSoon = std::chrono::milliseconds(1);
  relay_.turn.wake_in(std::max(backend.feed().times.not_before - relay_.turn.now(), kSoon));
}

void Subscriptions::close_subscribers(uint32_t pool, auto is_affected) {
  for_each_topic(pool, [&](const Topic& topic) {
    if (!is_affected(topic)) return;
    // A subscription that is not confirmed yet begins behind the gap.
    for (uint32_t place = 0; place < topic.candidates.size(); ++place) {
      topic.candidates[place].early.clear();
      topic.candidates[place].early_bytes = 0;
    }
    for (uint32_t place = 0; place < topic.subscribers.size(); ++place) {
      relay_.output.close_subscriber(topic.subscribers[place].session);
    }
  });
}

void Subscriptions::close_affected_subscribers(const Backend& backend) {
  const Backend& primary = relay_.primaries.primary_of(backend);
  close_subscribers(backend.pool(), [&](const Topic& topic) { return has_home(topic, primary); });
}

void Subscriptions::close_all_subscribers(uint32_t pool) {
  close_subscribers(pool,
                    [](const Topic& one) { return !is_for_invalidations(one.kind, one.name); });
}

void Subscriptions::close_keyspace_subscribers(uint32_t pool) {
  close_subscribers(pool, [](const Topic& one) { return is_keyspace_topic(one.kind, one.name); });
}

// --- replies and messages on feeds ---

void Subscriptions::on_piece(link::Link& link, const link::ReplyPiece& piece) {
  Feed& feed = feed_of(relay_.backends[link.backend()]);
  Backend& backend = relay_.backends[link.backend()];
  link.requests().release_sent(relay_.chunks);
  if (feed.behind) catch_up(backend, feed);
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
  const auto message = read_feed_message(whole);
  const Topic* topic = message ? find(backend.pool(), message->kind, message->topic) : nullptr;
  if (topic == nullptr) return;
  for (const auto* list : {&topic->subscribers, &topic->candidates}) {
    for (uint32_t place = 0; place < list->size(); ++place) {
      Session* session = relay_.clients.find_live((*list)[place].session);
      if (session == nullptr) continue;
      if (whole.size() <= limits::kSubscriberOutput) {
        relay_.clients.report_limit(*session, link::ClientLimit::kMaxMemory,
                                    "the subscriber was closed: there was no room for a message");
      }
      relay_.clients.cut_off(*session);
    }
  }
}

void Subscriptions::on_feed_reply(Feed& feed, Backend& backend, std::string_view reply) {
  if (reply.starts_with("-MOVED ")) {
    return on_answered(feed, backend,
                       "TRYAGAIN the channel's slot has moved to another node: try again");
  }
  if (reply.starts_with('-'))
    return on_answered(feed, backend, reply.substr(1, reply.find("\r\n") - 1));
  const auto message = read_feed_message(reply);
  if (!message) return on_answered(feed, backend, {});
  if (moves_.takes(backend, message->topic)) return;
  on_message(backend, *message);
  fan_out_.pace(backend.feed());
}

void Subscriptions::on_message(const Backend& backend, const FeedMessage& message) {
  const PoolPlan& pool = *relay_.pools[backend.pool()].plan;
  const std::string_view channel = message.channel;
  const bool is_event = message.kind != Kind::kShard && is_keyspace_channel(channel);
  if (message.kind != Kind::kShard) {
    if (is_broadcast(backend.pool(), channel, backend)) return;
    if (pool.is_ack_channel(channel)) {
      if (message.kind == Kind::kChannel) shards_.on_own_message(backend, channel, message.payload);
      return;
    }
  }
  if (is_event && (is_event_of_hidden_key(pool, channel, message.payload) ||
                   is_event_of_copy(pool, relay_.primaries.primary_of(backend).number(), channel,
                                    message.payload))) {
    return;
  }
  if (shards_.merges(backend)) return shards_.on_message(backend, message.bytes, is_event);
  const Topic* topic = find(backend.pool(), message.kind, message.topic);
  if (topic == nullptr) return;
  if (pool.is_quorum()) return quorum_.on_message(backend.pool(), topic->number, message);
  deliver(*topic, message.bytes);
}

void Subscriptions::on_answered(Feed& feed, Backend& backend, std::string_view error) {
  if (feed.answered == feed.asked) return;  // the server sent a reply without a request
  ++feed.answered;
  feed.oldest = relay_.turn.now();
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
  if (feed.answered != shards_.open_request(backend)) return;
  // A refused topic without subscribers gets none: see prepare().
  const bool lacks_topic = std::ranges::any_of(feed.errors, [this](const auto& refused) {
    return !by_number_[refused.first]->subscribers.empty();
  });
  shards_.on_confirmed(backend, error.empty() && !lacks_topic);
}

size_t Subscriptions::max_waiting_bytes(size_t parts) const {
  return std::clamp(relay_.memory.share(kWaitingMessagesDivisor) / parts, limits::kOutputHighWater,
                    2 * limits::kSubscriberOutput);
}

void Subscriptions::deliver(uint32_t pool, std::string_view message) {
  const auto parts = read_feed_message(message);
  if (const Topic* topic = parts ? find(pool, parts->kind, parts->topic) : nullptr)
    deliver(*topic, message);
}

void Subscriptions::deliver(const Topic& topic, std::string_view message) {
  fan_out_.send(topic.subscribers, message);
  for (uint32_t place = 0; place < topic.candidates.size(); ++place) {
    Subscriber& subscriber = topic.candidates[place];
    if (subscriber.topics[index_of(topic.kind)].contains(topic.number)) continue;
    subscriber.early_bytes += sizeof(std::string) + message.size();
    // These copies cannot wait for a measurement.
    const bool fits = message.size() <= relay_.memory.room();
    if (subscriber.early_bytes > limits::kSubscriberOutput || !fits) {
      relay_.output.cut_off_subscriber(subscriber.session);
    } else {
      subscriber.early.emplace_back(message);
    }
  }
}

}  // namespace quorate::redis
