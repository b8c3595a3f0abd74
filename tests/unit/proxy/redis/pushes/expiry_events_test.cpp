#include "proxy/redis/pushes/expiry_events.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "backends/wire/resp_write.h"

namespace quorate::redis {
namespace {

using Messages = std::vector<std::string>;

std::string event_of_key(const std::string& key, const std::string& event) {
  return wire::encode_command({"pmessage", "*", "__keyspace@0__:" + key, event});
}

std::string key_of_event(const std::string& event, const std::string& key) {
  return wire::encode_command({"message", "__keyevent@0__:" + event, key});
}

/// The text "marker" stands for a marker.
Messages after_promotion(const Messages& of_former, const Messages& of_promoted) {
  const auto queue_of = [](const Messages& messages) {
    MessageQueue queue;
    for (const std::string& one : messages)
      one == "marker" ? queue.push_marker(1) : queue.push(one);
    return queue;
  };
  MessageQueue former = queue_of(of_former);
  MessageQueue promoted = queue_of(of_promoted);
  keep_expiry_events(former, promoted);
  Messages left;
  while (!promoted.empty()) {
    const bool is_message = promoted.has_message();
    left.emplace_back(is_message ? promoted.pop() : "marker");
    if (!is_message) promoted.pop_marker();
  }
  return left;
}

TEST_CASE("the former primary's word for the end of a key replaces the replica's, in each topic") {
  const std::string set = event_of_key("k", "set");
  const std::string del = event_of_key("k", "del");
  const std::string other = event_of_key("l", "del");
  const std::string expired = event_of_key("k", "expired");
  CHECK(after_promotion({set, other, "marker", expired, key_of_event("expired", "k")},
                        {set, other, "marker", del, key_of_event("del", "k"), set, del}) ==
        Messages{set, other, "marker", expired, key_of_event("expired", "k"), set, del});
}

TEST_CASE("a subscriber that has no del keeps the last evictions of the former primary") {
  const std::string news = wire::encode_command({"message", "news", "expired"});
  CHECK(after_promotion({key_of_event("evicted", "k"), news}, {news}) ==
        Messages{key_of_event("evicted", "k"), news});
}

}  // namespace
}  // namespace quorate::redis
