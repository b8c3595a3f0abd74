#include "proxy/redis/pushes/fan_out.h"

#include <algorithm>
#include <set>

#include "proxy/redis/pushes/feed_message.h"

namespace quorate::redis {

void FanOut::deliver(uint32_t pool, std::string_view message) {
  const auto parts = read_feed_message(message);
  if (const Topic* topic = parts ? topics_.find(pool, parts->kind, parts->topic) : nullptr)
    deliver(*topic, message);
}

void FanOut::deliver(const Topic& topic, std::string_view message) {
  send(topic.subscribers, message);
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

void FanOut::send(const base::ShortList<Subscriber>& subscribers, std::string_view message) {
  const uint32_t count = subscribers.size();
  uint32_t place = 0;
  for (; place < count && !relay_.memory.must_measure(); ++place) {
    relay_.output.push(subscribers[place].session, message);
  }
  if (place == count) return;
  Interrupted& rest = interrupted_.emplace_back(Interrupted{.message = std::string(message)});
  for (; place < count; ++place) rest.sessions.push_back(subscribers[place].session);
}

void FanOut::pace(link::Link& feed) {
  if (!is_interrupted() || !feed.wants_reading) return;
  paused_.emplace_back(&feed, feed.opening());
  feed.wants_reading = false;
  relay_.turn.attend(feed);
}

void FanOut::resume() {
  for (; !interrupted_.empty(); interrupted_.pop_front()) {
    Interrupted& rest = interrupted_.front();
    for (; !rest.sessions.empty(); rest.sessions.pop_back()) {
      if (relay_.memory.must_measure()) return;
      relay_.output.push(rest.sessions.back(), rest.message);
    }
  }
  for (const auto& [feed, opening] : std::exchange(paused_, {})) {
    if (feed->opening() != opening || feed->wants_reading) continue;  // the feed was lost
    feed->wants_reading = true;
    relay_.turn.attend(*feed);
    relay_.backends.resume_later(*feed);
  }
}

size_t FanOut::max_waiting_bytes(size_t parts) const {
  // A pool's waiting messages take about max_memory divided by this.
  constexpr size_t kWaitingMessagesDivisor = 16;
  return std::clamp(relay_.memory.share(kWaitingMessagesDivisor) / parts, limits::kOutputHighWater,
                    2 * limits::kSubscriberOutput);
}

// --- missed messages ---

void FanOut::close_subscribers(uint32_t pool, auto is_affected) {
  for (const Topic& topic : topics_.of_pool(pool)) {
    if (!is_affected(topic)) continue;
    // A subscription that is not confirmed yet begins behind the gap.
    for (uint32_t place = 0; place < topic.candidates.size(); ++place) {
      topic.candidates[place].early.clear();
      topic.candidates[place].early_bytes = 0;
    }
    for (uint32_t place = 0; place < topic.subscribers.size(); ++place) {
      relay_.output.close_subscriber(topic.subscribers[place].session);
    }
  }
}

void FanOut::close_affected_subscribers(const link::Backend& backend) {
  const link::Backend& primary = relay_.primaries.primary_of(backend);
  close_subscribers(backend.pool(),
                    [&](const Topic& topic) { return has_home(relay_, topic, primary); });
}

void FanOut::close_all_subscribers(uint32_t pool) {
  close_subscribers(pool, [](const Topic& one) { return !one.is_for_invalidations(); });
}

void FanOut::close_keyspace_subscribers(uint32_t pool) {
  close_subscribers(pool, [](const Topic& one) { return is_keyspace_topic(one.kind, one.name); });
}

void FanOut::close_subscribers_of(uint32_t pool, const std::vector<std::string_view>& messages) {
  std::set<const Topic*> topics;
  for (const std::string_view bytes : messages) {
    if (const auto message = read_feed_message(bytes))
      topics.insert(topics_.find(pool, message->kind, message->topic));
  }
  close_subscribers(pool, [&topics](const Topic& one) { return topics.contains(&one); });
}

void FanOut::cut_off_subscribers(uint32_t pool, std::string_view start) {
  const auto message = read_feed_message(start);
  const Topic* topic = message ? topics_.find(pool, message->kind, message->topic) : nullptr;
  if (topic == nullptr) return;
  for (const auto* list : {&topic->subscribers, &topic->candidates}) {
    for (uint32_t place = 0; place < list->size(); ++place) {
      Session* session = relay_.clients.find_live((*list)[place].session);
      if (session == nullptr) continue;
      if (start.size() <= limits::kSubscriberOutput) {
        relay_.clients.report_limit(*session, link::ClientLimit::kMaxMemory,
                                    "the subscriber was closed: there was no room for a message");
      }
      relay_.clients.cut_off(*session);
    }
  }
}

}  // namespace quorate::redis
