#include "proxy/redis/pushes/expiry_events.h"

#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/redis/pushes/feed_message.h"

namespace quorate::redis {

namespace {

struct KeyEvent {
  std::pair<std::string_view, std::string_view> key;  // the database, and the name
  std::string_view name;
};

std::optional<KeyEvent> key_event_in(std::string_view bytes) {
  constexpr std::string_view kOfKey = "__keyspace@";
  constexpr std::string_view kOfEvent = "__keyevent@";
  constexpr std::string_view kBehindDatabase = "__:";
  const auto message = read_feed_message(bytes);
  if (!message) return std::nullopt;
  const std::string_view channel = message->channel;
  const size_t end = channel.find(kBehindDatabase, kOfKey.size());
  if (end == std::string_view::npos) return std::nullopt;
  const std::string_view database = channel.substr(kOfKey.size(), end - kOfKey.size());
  const std::string_view rest = channel.substr(end + kBehindDatabase.size());
  if (channel.starts_with(kOfKey)) return KeyEvent{{database, rest}, message->payload};
  if (channel.starts_with(kOfEvent)) return KeyEvent{{database, message->payload}, rest};
  return std::nullopt;
}

/// Empties the queue. The views of the messages last until its next push() or compact().
void take_all(MessageQueue& queue, auto on_message, auto on_marker) {
  while (!queue.empty()) {
    if (queue.has_message()) {
      on_message(queue.pop());
    } else {
      on_marker(queue.first_marker());
      queue.pop_marker();
    }
  }
}

}  // namespace

void keep_expiry_events(MessageQueue& former, MessageQueue& promoted) {
  std::map<decltype(KeyEvent::key), std::vector<std::string_view>> ended;
  take_all(
      former,
      [&](std::string_view message) {
        const auto event = key_event_in(message);
        if (event && (event->name == "expired" || event->name == "evicted"))
          ended[event->key].push_back(message);
      },
      [](uint64_t) {});
  if (ended.empty()) return;

  MessageQueue rest;
  std::set<std::string_view> replaced;  // each topic has its own message
  const auto add_events = [](std::vector<std::string_view>& events, MessageQueue& queue) {
    for (const std::string_view message : std::exchange(events, {})) queue.push(message);
  };
  take_all(
      promoted,
      [&](std::string_view message) {
        const auto event = key_event_in(message);
        const auto found = event && event->name == "del" ? ended.find(event->key) : ended.end();
        if (found == ended.end() || !replaced.insert(message).second) return rest.push(message);
        add_events(found->second, rest);
      },
      [&](uint64_t marker) { rest.push_marker(marker); });

  promoted = {};
  for (auto& [key, events] : ended) add_events(events, promoted);
  take_all(
      rest, [&](std::string_view message) { promoted.push(message); },
      [&](uint64_t marker) { promoted.push_marker(marker); });
}

}  // namespace quorate::redis
