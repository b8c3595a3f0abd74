#include "proxy/redis/pushes/subscriptions.h"

#include <algorithm>
#include <chrono>

#include "backends/redis/costly_commands.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/release.h"

namespace quorate::redis {

namespace {

/// A client with up to this many topics loses them at once when it is gone.
constexpr size_t kFewTopics = 64;
constexpr base::Duration kBetweenSteps = std::chrono::milliseconds(1);
constexpr base::Duration kWhileFeedIsFull = std::chrono::milliseconds(10);

/// Returns the work of adding or removing a topic. Every feed gets a copy of a long name.
size_t work_of(std::string_view name) { return 1 + name.size() / limits::kKiB; }

/// Returns the approximate memory of one subscription: its entries in the tables of the worker, the
/// process and the session, of which two have a copy of the name.
size_t subscription_bytes(std::string_view name) { return 256 + 2 * name.size(); }

}  // namespace

void Subscriptions::drop_if_unused(const Topic& topic, Subscriber& last) {
  if (!topic.subscribers.empty() || !topic.candidates.empty()) return;
  feeds_.unsubscribe(topic, last);
  topics_.erase(topic);
}

OrWait<Subscriptions::Verdict> Subscriptions::prepare(Session& session, TopicKind kind,
                                                      std::span<const std::string_view> names) {
  Subscriber& subscriber = session.own_subscriber();
  PoolRuntime& pool = relay_.pools[session.listener_pool];
  if (subscriber.wanted.empty()) {
    if (feeds_.await_room(session)) return Wait::kBackend;
    size_t work = 0;
    for (const std::string_view name : names) work += work_of(name);
    remove_orphans(2 * work);
    const size_t most_factors =
        std::max(kMaxGlobFactorSum, topics_.glob_factors(session.listener_pool));
    for (const std::string_view name : names) {
      const Topic& topic = topics_.find_or_add(session.listener_pool, kind, name);
      // The command may repeat a name.
      if (!topic.candidates.empty() && &topic.candidates.back() == &subscriber) continue;
      topic.candidates.push_back(subscriber);
      subscriber.topic_bytes += subscription_bytes(name);
      subscriber.wanted.push_back(topic.number);
    }
    if (topics_.glob_factors(session.listener_pool) > most_factors &&
        (pool.plan->is_quorum() || pool.plan->has_shard_replicas())) {
      refusal_ = "ERR the pool has too many patterns that are more than a prefix";
      release_wanted(subscriber);
      return Verdict::kRefused;
    }
  }
  const OrWait<Verdict> verdict = feeds_.subscribe(session, refusal_);
  if (verdict.result == Verdict::kRefused || verdict.result == Verdict::kLost)
    release_wanted(subscriber);
  return verdict;
}

void Subscriptions::release_wanted(Subscriber& subscriber) {
  for (const uint32_t number : std::exchange(subscriber.wanted, {})) {
    const Topic& topic = topics_[number];
    topic.candidates.remove(subscriber);
    subscriber.topic_bytes -= subscription_bytes(topic.name);
    drop_if_unused(topic, subscriber);
  }
  subscriber.early.clear();
  subscriber.early_bytes = 0;
  subscriber.awaited_marker = 0;
  subscriber.unconfirmed.clear();  // the client never subscribed, so it need not wait
}

void Subscriptions::add(Session& session, TopicKind kind, std::string_view name) {
  const Topic& topic = topics_.find_or_add(session.listener_pool, kind, name);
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
}

void Subscriptions::send_early_messages(Session& session) {
  const auto early = std::exchange(session.subscriber->early, {});
  session.subscriber->early_bytes = 0;
  for (const std::string& message : early) relay_.output.push(session.id, message);
}

void Subscriptions::remove(Session& session, TopicKind kind, std::string_view name) {
  const Topic* topic = topics_.find(session.listener_pool, kind, name);
  if (topic == nullptr || session.subscriber == nullptr) return;
  if (!session.subscriber->topics[index_of(kind)].contains(topic->number)) return;
  remove(*session.subscriber, *topic);
  if (!session.is_subscribed()) feeds_.shrink_tables();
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
      const Topic& topic = topics_[topics.begin()->first];
      removed += work_of(topic.name);
      remove(subscriber, topic);
    }
  }
  return removed;
}

std::vector<std::string_view> Subscriptions::names(const Session& session, TopicKind kind,
                                                   size_t max) const {
  std::vector<std::string_view> names;
  if (session.subscriber == nullptr) return names;
  for (const auto& [number, place] : session.subscriber->topics[index_of(kind)]) {
    if (names.size() == max) break;
    names.push_back(topics_[number].name);
  }
  std::ranges::sort(names);
  return names;
}

std::string Subscriptions::commands_of(const Session& session) const {
  constexpr std::string_view kNames[] = {"SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"};
  std::string commands;
  for (const auto& [kind, name] : session.subscriber->sentinel_topics)
    wire::append_command(commands, {kNames[index_of(kind)], name});
  for (const TopicKind kind : {TopicKind::kChannel, TopicKind::kPattern, TopicKind::kShard}) {
    std::vector<std::string_view> words;
    size_t bytes = 0;
    for (const std::string_view name : names(session, kind)) {
      if (words.empty()) words.push_back(kNames[index_of(kind)]);
      words.push_back(name);
      bytes += subscription_bytes(name);
      if (bytes < limits::kTopicNameBytes) continue;  // a larger command could exceed max_split
      wire::append_command(commands, std::exchange(words, {}));
      bytes = 0;
    }
    if (!words.empty()) wire::append_command(commands, words);
  }
  return commands;
}

void Subscriptions::forget(Session& session) {
  if (session.subscriber == nullptr) return;
  std::unique_ptr<Subscriber> subscriber = std::move(session.subscriber);
  subscriber->session = {};
  subscriber->rest.reset();
  release_wanted(*subscriber);
  if (feeds_.have_room_for_removals(session.listener_pool)) remove_some(*subscriber, kFewTopics);
  if (!subscriber->any()) return;
  Orphan& orphan = orphans_.emplace_back(
      Orphan{.pool = session.listener_pool, .subscriber = std::move(subscriber), .leaving = {}});
  orphan.leaving.resize(relay_.facts.memory.leaving, orphan.subscriber->topic_bytes);
  relay_.turn.wake_in(kBetweenSteps);
}

bool Subscriptions::remove_orphans(size_t max) {
  for (size_t done = 0; done < max && !orphans_.empty();) {
    Orphan& orphan = orphans_.front();
    if (!feeds_.have_room_for_removals(orphan.pool)) {
      orphans_.push_back(std::move(orphan));  // another pool's feeds may have room
      orphans_.pop_front();
      return false;
    }
    done += remove_some(*orphan.subscriber, std::min(max - done, kFewTopics));
    orphan.leaving.resize(relay_.facts.memory.leaving, orphan.subscriber->topic_bytes);
    if (orphan.subscriber->any()) continue;
    orphans_.pop_front();
    if (orphans_.empty()) feeds_.shrink_tables();
  }
  return true;
}

void Subscriptions::on_time() {
  const bool had_room = remove_orphans(limits::kTopicsAtOnce);
  if (!orphans_.empty()) relay_.turn.wake_in(had_room ? kBetweenSteps : kWhileFeedIsFull);
}

bool Subscriptions::needs(uint32_t pool) {
  return std::ranges::contains(orphans_, pool, &Orphan::pool);
}

}  // namespace quorate::redis
