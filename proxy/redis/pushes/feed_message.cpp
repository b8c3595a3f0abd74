#include "proxy/redis/pushes/feed_message.h"

#include <algorithm>

#include "backends/wire/glob.h"
#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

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

  size_t bytes_left() const { return rest_.size(); }

 private:
  std::string_view rest_;
};

}  // namespace

std::optional<FeedMessage> read_feed_message(std::string_view reply) {
  using enum session::TopicKind;
  BulkReader reader(reply);
  const std::string_view what = reader.next();
  FeedMessage message;
  message.kind = what == "message" ? kChannel : what == "pmessage" ? kPattern : kShard;
  if (message.kind == kShard && what != "smessage") return std::nullopt;
  message.bytes = reply;
  message.topic = reader.next();
  message.channel = message.kind == kPattern ? reader.next() : message.topic;
  message.before_payload = reply.substr(0, reply.size() - reader.bytes_left());
  message.payload = reader.next();
  return message;
}

bool is_keyspace_topic(session::TopicKind kind, std::string_view name) {
  if (kind == session::TopicKind::kShard) return false;
  if (is_keyspace_channel(name)) return true;
  if (kind == session::TopicKind::kChannel) return false;
  if (name.starts_with("__") && wire::matches_glob(name, "__keyevent@0__:expired")) return true;
  // These are patterns such as "__key*__:*" and "*keyevent*:expired".
  const size_t begin = name.find_first_not_of("_*?");
  if (begin == 0 || begin == std::string_view::npos) return false;
  const size_t end = name.find_first_of("*?[@", begin);
  const std::string_view word = name.substr(begin, end - begin);
  const bool is_cut = word == "key" && name.starts_with("__");
  return end != std::string_view::npos && (is_cut || word == "keyspace" || word == "keyevent");
}

}  // namespace quorate::redis
