#include "proxy/control/timeline/written_keys.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "backends/wire/key_walk.h"
#include "consensus/base/format.h"
#include "consensus/base/text.h"
#include "consensus/cluster/canary_keys.h"

namespace quorate::control {

namespace {

constexpr size_t kWrittenKeyBytes = 100;

/// Returns the number of a line such as "*3", and removes the line.
std::optional<size_t> take_number(std::string_view& bytes, char mark) {
  const size_t end = bytes.find("\r\n");
  if (!bytes.starts_with(mark) || end == std::string_view::npos) return std::nullopt;
  const auto number = base::parse_integer<size_t>(bytes.substr(1, end - 1));
  bytes.remove_prefix(end + 2);
  return number;
}

/// Returns the words of the first command, and removes it. Returns none if it is cut off.
std::vector<std::string_view> take_command(std::string_view& bytes) {
  std::vector<std::string_view> words;
  for (size_t left = take_number(bytes, '*').value_or(0); left > 0; --left) {
    const auto length = take_number(bytes, '$');
    if (!length || *length > bytes.size() || bytes.size() - *length < 2) return {};
    words.push_back(bytes.substr(0, *length));
    bytes.remove_prefix(*length + 2);
  }
  return words;
}

}  // namespace

std::vector<std::string> written_keys(std::string_view commands) {
  std::vector<std::string> keys;
  for (auto words = take_command(commands); !words.empty(); words = take_command(commands)) {
    const wire::CommandLookup command = wire::look_up_command(words);
    if (command.error != wire::CommandError::kNone) continue;
    for (const wire::KeyPosition key : wire::KeyWalk(*command.spec, words)) {
      if (cluster::is_canary_key(words[key.index])) continue;
      std::string name = base::printable(words[key.index], kWrittenKeyBytes);
      if (std::ranges::find(keys, name) == keys.end()) keys.push_back(std::move(name));
      if (keys.size() == kMaxWrittenKeys) return keys;
    }
  }
  return keys;
}

}  // namespace quorate::control
