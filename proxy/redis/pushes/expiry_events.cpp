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

std::optional<KeyspaceEvent> event_in(std::string_view bytes) {
  const auto message = read_feed_message(bytes);
  return message ? read_keyspace_event(message->channel, message->payload) : std::nullopt;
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

bool is_expiry(const KeyspaceEvent& event) {
  return event.name == "expired" || event.name == "evicted";
}

void keep_expiry_events(MessageQueue& of_primary, MessageQueue& of_replica) {
  std::map<std::pair<uint32_t, std::string_view>, std::vector<std::string_view>> ended;
  take_all(
      of_primary,
      [&](std::string_view message) {
        const auto event = event_in(message);
        if (event && is_expiry(*event)) ended[{event->database, event->key}].push_back(message);
      },
      [](uint64_t) {});
  if (ended.empty()) return;

  MessageQueue rest;
  std::set<std::string_view> replaced;  // each topic has its own message
  const auto add_events = [](std::vector<std::string_view>& events, MessageQueue& queue) {
    for (const std::string_view message : std::exchange(events, {})) queue.push(message);
  };
  take_all(
      of_replica,
      [&](std::string_view message) {
        const auto event = event_in(message);
        const auto found =
            event && event->name == "del" ? ended.find({event->database, event->key}) : ended.end();
        if (found == ended.end() || !replaced.insert(message).second) return rest.push(message);
        add_events(found->second, rest);
      },
      [&](uint64_t marker) { rest.push_marker(marker); });

  of_replica = {};
  for (auto& [key, events] : ended) add_events(events, of_replica);
  take_all(
      rest, [&](std::string_view message) { of_replica.push(message); },
      [&](uint64_t marker) { of_replica.push_marker(marker); });
}

}  // namespace quorate::redis
