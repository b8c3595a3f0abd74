#include "backends/redis/events/keyspace_event.h"

#include <algorithm>
#include <array>
#include <vector>

#include "backends/wire/redis_commands.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/cluster/shard.h"

namespace quorate::redis {

namespace {

constexpr std::string_view kMarkerInPause = ":paused";

/// OBJECT makes no event of a miss. In place of a missing key, the command reads a reserved one.
/// ARGV[1] is the position of the key, and the command follows. Lua rounds the latest expiries up
/// to 2^63, which the server would send as a negative number.
constexpr std::string_view kReadWithoutMiss =
    "local at=table.remove(ARGV,1)+1 "
    "if not redis.pcall('OBJECT','REFCOUNT',KEYS[1]) then ARGV[at]='~q:0' end "
    "local reply=redis.pcall(unpack(ARGV)) "
    "return reply==2^63 and 2^63-1024 or reply";

/// Returns the position of the key, or 0 unless the command only reads one key, and may miss it.
size_t key_that_may_miss(const std::vector<std::string_view>& words) {
  using enum wire::RedisCommand;
  if (words.size() > 1 && words.front() == "HPEXPIRETIME") return 1;  // newer than the table
  const wire::CommandLookup found = wire::look_up_command(words);
  if (found.error != wire::CommandError::kNone) return 0;
  const wire::CommandSpec& spec = *found.spec;
  const bool may_miss = spec.flags.has(wire::CommandFlag::kReadonly) && spec.container != kObject &&
                        spec.container != kMemory;
  if (!may_miss) return 0;
  return spec.id == kExists && words.size() == 2 ? 1 : spec.single_key;
}

/// Returns false at the end, and for anything but a whole command.
bool read_words(wire::RespCursor& cursor, std::vector<std::string_view>& words) {
  words.clear();
  wire::RespElement head;
  if (!cursor.read(head) || !head.is_array() || head.count == 0) return false;
  for (wire::RespElement word; words.size() < static_cast<size_t>(head.count);) {
    if (!cursor.read(word) || !word.is_bulk()) return false;
    words.push_back(word.text);
  }
  return true;
}

}  // namespace

bool is_keyspace_channel(std::string_view channel) {
  constexpr auto kStarts = std::to_array<std::string_view>(
      {"__keyspace@", "__keyevent@", "__subkeyspace@", "__subkeyevent@", "__subkeyspaceitem@",
       "__subkeyspaceevent@"});
  return channel.starts_with("__") &&
         std::ranges::any_of(kStarts, [channel](auto one) { return channel.starts_with(one); });
}

std::optional<KeyspaceEvent> read_keyspace_event(std::string_view channel,
                                                 std::string_view payload) {
  if (!is_keyspace_channel(channel)) return std::nullopt;
  const std::string_view kind = base::cut_at(channel, '@');
  const size_t end = channel.find("__:");
  const auto database = base::parse_integer<uint32_t>(channel.substr(0, end));
  if (end == std::string_view::npos || !database) return std::nullopt;
  channel.remove_prefix(end + 3);
  if (kind == "__keyspace") return KeyspaceEvent{*database, payload, channel};
  if (kind == "__keyevent") return KeyspaceEvent{*database, channel, payload};
  if (kind == "__subkeyspace") return KeyspaceEvent{*database, base::cut_at(payload, '|'), channel};
  if (kind == "__subkeyspaceitem")
    return KeyspaceEvent{*database, payload, base::cut_at(channel, '\n')};
  if (kind == "__subkeyspaceevent") {
    const std::string_view name = base::cut_at(channel, '|');
    return KeyspaceEvent{*database, name, channel};
  }
  const auto length = base::parse_integer<size_t>(base::cut_at(payload, ':'));
  if (!length) return std::nullopt;
  return KeyspaceEvent{*database, channel, payload.substr(0, *length)};
}

std::optional<EventMarker> EventMarker::read(std::string_view text) {
  const bool is_in_pause = text.ends_with(kMarkerInPause);
  if (is_in_pause) text.remove_suffix(kMarkerInPause.size());
  // No filter sees a client's PUBLISH if it is very long.
  constexpr size_t kMaxDigits = 20;
  const auto epoch = base::parse_integer<uint64_t>(text);
  if (!epoch || text.size() > kMaxDigits) return std::nullopt;
  return EventMarker{*epoch, is_in_pause};
}

std::string EventMarker::text() const {
  return std::to_string(epoch).append(is_in_pause ? kMarkerInPause : "");
}

std::string event_marker_channel(std::string_view pool) {
  return std::string(cluster::kAckChannelPrefix).append("ring:").append(pool);
}

std::string without_key_misses(std::string_view requests) {
  std::string out;
  std::vector<std::string_view> words;
  for (wire::RespCursor cursor(requests); read_words(cursor, words); requests = cursor.rest()) {
    if (const size_t key = key_that_may_miss(words)) {
      const std::string position = std::to_string(key);
      words.insert(words.begin(), {"EVAL", kReadWithoutMiss, "1", words[key], position});
      wire::append_command(out, words);
    } else {
      out.append(requests.substr(0, requests.size() - cursor.rest().size()));
    }
  }
  return out.append(requests);
}

}  // namespace quorate::redis
