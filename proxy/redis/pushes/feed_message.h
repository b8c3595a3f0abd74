// FeedMessage: the parts of a message that a server sends to a subscriber in RESP2. Pure.
#pragma once

#include <optional>
#include <string_view>

#include "backends/redis/events/keyspace_event.h"
#include "proxy/session/subscriber.h"

namespace quorate::redis {

/// All views lie within `bytes`. A part that is missing or incomplete is empty.
struct FeedMessage {
  std::string_view bytes;
  session::TopicKind kind{};
  std::string_view topic;  ///< the channel, or the pattern that has matched
  std::string_view channel;
  std::string_view before_payload;  ///< the bytes up to the last bulk string
  std::string_view payload;
};

/// Returns nothing if `reply` is not a message or the beginning of one.
std::optional<FeedMessage> read_feed_message(std::string_view reply);

/// Returns true if the topic names keyspace events. A pattern such as "*" does not.
bool is_keyspace_topic(session::TopicKind kind, std::string_view name);

}  // namespace quorate::redis
