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

constexpr std::string_view kBeginOfOwn = "own:";

/// Runs the command in ARGV. Lua rounds the latest expiries up to 2^63, which the server would send
/// as a negative number.
constexpr std::string_view kRunCommand =
    "local reply=redis.pcall(unpack(ARGV)) "
    "return reply==2^63 and 2^63-1024 or reply";
/// OBJECT makes no event of a miss.
constexpr std::string_view kHasKey = "redis.pcall('OBJECT','REFCOUNT',KEYS[1])";

/// Returns a script that runs `body` between two markers, also if it fails.
std::string between_markers(std::string_view body) {
  const std::string publish = "redis.call('PUBLISH','" + std::string(kEventChannel) + "',";
  return publish + "'" + std::string(kBeginOfOwn) +
         "'..KEYS[1]) local ok,reply=pcall(function(...) " + std::string(body) + "\nend) " +
         publish + "'end') if ok or type(reply)=='table' then return reply end return {err=reply}";
}

std::string command_of(std::vector<std::string_view> start,
                       std::span<const std::string_view> rest) {
  start.insert(start.end(), rest.begin(), rest.end());
  std::string out;
  wire::append_command(out, start);
  return out;
}

/// Returns the position of the key, or 0 unless the command only reads one key, and may miss it.
size_t key_that_may_miss(std::span<const std::string_view> words) {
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
  // ARGV[1] is the position of the key. In place of a missing key, the command reads a reserved
  // one.
  const std::string script = "local at=table.remove(ARGV,1)+1 if not " + std::string(kHasKey) +
                             " then ARGV[at]='~q:0' end " + std::string(kRunCommand);
  std::string out;
  std::vector<std::string_view> words;
  for (wire::RespCursor cursor(requests); read_words(cursor, words); requests = cursor.rest()) {
    if (const size_t key = key_that_may_miss(words)) {
      out += command_of({"EVAL", script, "1", words[key], std::to_string(key)}, words);
    } else {
      out.append(requests.substr(0, requests.size() - cursor.rest().size()));
    }
  }
  return out.append(requests);
}

std::string marked_write(std::span<const std::string_view> words) {
  return command_of({"EVAL", between_markers(kRunCommand), "1", words[1]}, words);
}

std::string marked_script(std::span<const std::string_view> words) {
  return command_of({"EVAL", between_markers(words[1])}, words.subspan(2));
}

std::optional<std::string> marked_read(std::span<const std::string_view> words) {
  const size_t key = key_that_may_miss(words);
  if (key == 0) return std::nullopt;
  const std::string script = "if tonumber(" + std::string(kHasKey) + ") then " +
                             std::string(kRunCommand) + " end " + between_markers(kRunCommand);
  return command_of({"EVAL", script, "1", words[key]}, words);
}

bool OwnEvents::on_marker(std::string_view text) {
  key_.reset();
  if (text.starts_with(kBeginOfOwn)) key_ = text.substr(kBeginOfOwn.size());
  return key_.has_value();
}

bool OwnEvents::is_own(const KeyspaceEvent& event) {
  constexpr auto kNames =
      std::to_array<std::string_view>({"set", "overwritten", "hset", "hexpire", "keymiss"});
  if (key_ != event.key) key_.reset();  // a client's script can forge a marker that has no end
  return key_ && std::ranges::contains(kNames, event.name);
}

}  // namespace quorate::redis
