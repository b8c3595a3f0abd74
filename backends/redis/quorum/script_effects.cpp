#include "backends/redis/quorum/script_effects.h"

#include <algorithm>
#include <set>
#include <string>

#include "backends/redis/quorum/request_tag.h"
#include "backends/wire/resp_cursor.h"
#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

bool names_publish(std::string_view word) {
  return base::equal_ignoring_case(word, "publish") || base::equal_ignoring_case(word, "spublish");
}

}  // namespace

std::set<size_t> channels_of_script(std::string_view body) {
  std::string text = base::lower(body);
  std::erase_if(text, [](char c) { return base::is_space(c) || c == '\'' || c == '"'; });
  constexpr std::string_view kCall = "publish,keys[";
  std::set<size_t> channels;
  for (size_t at = text.find(kCall); at != std::string::npos; at = text.find(kCall, at + 1)) {
    const std::string_view index = std::string_view(text).substr(at + kCall.size(), 5);
    channels.insert(base::parse_integer<size_t>(index.substr(0, index.find(']'))).value_or(0));
  }
  return channels;
}

// The text of the script gives only a guess. A wrong guess is safe: run.lua undoes a script that
// touches another one of its KEYS.
std::optional<std::string_view> key_of_script(std::string_view body,
                                              std::span<const std::string_view> keys,
                                              std::span<const std::string_view> args) {
  const auto is_first = [&](std::string_view key) { return key == keys.front(); };
  if (!keys.empty() && std::ranges::all_of(keys, is_first)) return keys.front();
  if (base::lower(body).find("publish") == std::string::npos &&
      std::ranges::none_of(args, names_publish)) {
    return std::nullopt;
  }
  const std::set<size_t> channels = channels_of_script(body);
  for (size_t i = 0; i < keys.size(); ++i) {
    if (!channels.contains(i + 1)) return keys[i];
  }
  return keys.empty() ? kNoKey : keys.front();
}

ScriptEffects effects_of(std::string_view recorded) {
  recorded = without_request_tag(recorded);
  if (!recorded.starts_with('!')) return {false, {}, recorded};
  const size_t colon = recorded.find(':', 2);
  if (colon == std::string_view::npos) return {};
  const auto size = base::parse_integer<size_t>(recorded.substr(2, colon - 2));
  const std::string_view rest = recorded.substr(colon + 1);
  if (!size || *size > rest.size()) return {};
  return {recorded[1] == '1', rest.substr(0, *size), rest.substr(*size)};
}

std::optional<ChannelMessage> take_message(std::string_view& messages) {
  wire::RespCursor cursor(messages);
  ChannelMessage message;
  for (std::string_view* word : {&message.command, &message.channel, &message.payload}) {
    wire::RespElement element;
    if (!cursor.read(element) || !element.is_bulk()) return std::nullopt;
    *word = element.text;
  }
  if (!names_publish(message.command)) return std::nullopt;
  messages = cursor.rest();
  return message;
}

}  // namespace quorate::redis
