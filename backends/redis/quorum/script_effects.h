// The side effects of a client's script in a quorum pool: the messages that it publishes.
//
// The server that runs the script publishes nothing (scripts/run.lua). It stores the messages in
// the key's meta, before the recorded reply, so that the owner also gets them after a retry:
//
//   "!" made:('0'|'1') size ":" messages reply      messages: three bulks each, `size` bytes in all
//
// The bytes come from a server and are validated.
#pragma once

#include <optional>
#include <set>
#include <span>
#include <string_view>

namespace quorate::redis {

/// Stands in for the key of a script or transaction that only publishes. It never holds a value.
inline constexpr std::string_view kNoKey = "~q:none";

/// The comment with which a proxy tells the owner about the caller of a script. "0" follows it
/// unless the script has once ended normally (proxy/redis/busy/script_calls.h).
inline constexpr std::string_view kCallerComment = "\n--quorate-caller:";

/// Returns the indexes, from 1, of the KEYS to which the text publishes.
std::set<size_t> channels_of_script(std::string_view body);

/// Returns the one key that a script may touch; its other KEYS can only be channels. Returns
/// nothing if KEYS are not exactly one key, and neither `body` nor `args` mention PUBLISH.
std::optional<std::string_view> key_of_script(std::string_view body,
                                              std::span<const std::string_view> keys,
                                              std::span<const std::string_view> args);

struct ScriptEffects {
  bool made_key = false;      ///< the key was absent before and after, but existed in between
  std::string_view messages;  ///< see take_message()
  std::string_view reply;     ///< the recorded reply; empty if there is none
};
/// Splits acceptor::Meta::reply. Malformed input gives neither effects nor a reply.
ScriptEffects effects_of(std::string_view recorded);

struct ChannelMessage {
  std::string_view command;  ///< PUBLISH or SPUBLISH, in any case
  std::string_view channel;
  std::string_view payload;
};
/// Returns the next message (three bulks) and removes it, or nullopt at the end or on bad input.
std::optional<ChannelMessage> take_message(std::string_view& messages);

}  // namespace quorate::redis
