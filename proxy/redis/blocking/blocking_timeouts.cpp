#include "proxy/redis/blocking/blocking_timeouts.h"

#include <algorithm>
#include <cctype>
#include <cmath>
#include <cstdlib>
#include <string>
#include <vector>

#include "backends/wire/key_walk.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

constexpr int64_t kLongestMs = int64_t{100} * 365 * 24 * 3600 * 1000;
// A server refuses a longer timeout, because its clock would overflow.
constexpr double kTooLongMs = 9.2e18;

/// The position and unit of a command's timeout argument. Index 0 means that no position is known.
struct TimeoutPlace {
  size_t index = 0;
  bool in_milliseconds = false;
};

TimeoutPlace timeout_place(RedisCommand command, std::span<const std::string_view> arguments) {
  switch (command) {
    case RedisCommand::kBlpop:
    case RedisCommand::kBrpop:
    case RedisCommand::kBzpopmin:
    case RedisCommand::kBzpopmax: return {arguments.size() - 1, false};
    case RedisCommand::kBlmove: return {5, false};
    case RedisCommand::kBrpoplpush: return {3, false};
    case RedisCommand::kBlmpop:
    case RedisCommand::kBzmpop: return {1, false};
    case RedisCommand::kWait: return {2, true};
    case RedisCommand::kUnknown:
      return is_waitaof(arguments) ? TimeoutPlace{3, true} : TimeoutPlace{};
    case RedisCommand::kXread:
    case RedisCommand::kXreadgroup: {
      const size_t block = wire::find_stream_options(arguments).block;
      return block == 0 || block + 1 == arguments.size() ? TimeoutPlace{}
                                                         : TimeoutPlace{block + 1, true};
    }
    default: return {};
  }
}

/// Returns nothing if `word` is not a number.
std::optional<double> seconds_of(std::string_view word) {
  if (word.empty() || std::isspace(static_cast<unsigned char>(word.front())) != 0) {
    return std::nullopt;
  }
  const std::string text(word);
  char* end = nullptr;
  const double seconds = std::strtod(text.c_str(), &end);
  if (end != text.c_str() + text.size() || std::isnan(seconds)) return std::nullopt;
  return seconds;
}

}  // namespace

bool waits_for_writes(const wire::CommandSpec& spec, std::span<const std::string_view> arguments) {
  return spec.id == RedisCommand::kWait || is_waitaof(arguments);
}

bool is_waitaof(std::span<const std::string_view> arguments) {
  return arguments.size() == 4 && base::equal_ignoring_case(arguments.front(), "WAITAOF");
}

std::optional<Milliseconds> timeout_of(RedisCommand command,
                                       std::span<const std::string_view> arguments) {
  const TimeoutPlace place = timeout_place(command, arguments);
  if (place.index == 0) return Milliseconds::zero();
  const std::string_view text = arguments[place.index];
  if (place.in_milliseconds) {
    const auto number = base::parse_integer<int64_t>(text);
    if (!number || *number < 0) return std::nullopt;
    return Milliseconds(std::min(*number, kLongestMs));
  }
  const auto seconds = seconds_of(text);
  if (!seconds || *seconds < 0 || *seconds * 1000 > kTooLongMs) return std::nullopt;
  return Milliseconds(
      static_cast<int64_t>(std::ceil(std::min(*seconds * 1000, static_cast<double>(kLongestMs)))));
}

std::string_view timeout_error(RedisCommand command, std::span<const std::string_view> arguments) {
  const TimeoutPlace place = timeout_place(command, arguments);
  if (place.in_milliseconds) {
    const bool is_number = base::parse_integer<int64_t>(arguments[place.index]).has_value();
    return is_number ? "ERR timeout is negative" : "ERR timeout is not an integer or out of range";
  }
  const bool is_number =
      seconds_of(arguments[place.index]).has_value();  // a server calls a huge timeout negative
  return is_number ? "ERR timeout is negative" : "ERR timeout is not a float or out of range";
}

std::string with_timeout(RedisCommand command, std::span<const std::string_view> arguments,
                         Milliseconds left) {
  std::vector<std::string_view> words(arguments.begin(), arguments.end());
  // Redis 7.0 may round 0.001 seconds down to 0, which means no limit.
  const int64_t count = std::max<int64_t>(left.count(), 2);
  std::string text = std::to_string(count);
  if (timeout_of(command, arguments) > Milliseconds(count)) {
    const TimeoutPlace place = timeout_place(command, arguments);
    if (!place.in_milliseconds)
      text = std::to_string(count / 1000) + "." + std::to_string(1000 + count % 1000).substr(1);
    words[place.index] = text;
  }
  std::string bytes;
  wire::append_command(bytes, words);
  return bytes;
}

std::string_view nothing_of(RedisCommand command, bool resp3) {
  if (command == RedisCommand::kWait) return ":0\r\n";
  return wire::null_array(resp3);
}

}  // namespace quorate::redis
