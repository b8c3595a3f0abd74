// The forms of Redis commands that are known to draw exactly one reply, and the types of that
// reply. Only these forms share a backend connection without fences (proxy/relay/reply_guard.h).
//
// The table is written by hand from the commands of Redis 7.0. A form is unknown if the name or any
// option is not listed. Scripts are always unknown: they put bytes of the client into status and
// error lines, and some servers do not remove line ends there.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>

#include "backends/wire/command_rules.h"

namespace quorate::wire {

/// The type of a reply, by its first byte. 0 for the types that any command may get: an error, an
/// attribute, the nil of RESP3.
inline constexpr std::array<ReplyTypes, 256> kReplyTypeOf = [] {
  std::array<ReplyTypes, 256> types{};
  types['+'] = kStatusReply;
  types[':'] = types['#'] = types['('] = kIntegerReply;
  types['$'] = types['='] = types[','] = kStringReply;
  types['*'] = types['~'] = types['%'] = kAggregateReply;
  return types;
}();

/// A command without options.
struct PlainForm {
  uint32_t most_arguments = 0;  ///< the name included; more arguments are options
  ReplyTypes wrong_types = 0;   ///< its reply never has one of these
};

/// Indexed by RedisCommand, kUnknown included.
extern const std::array<PlainForm, kRedisCommandCount + 1> kPlainForms;

struct CommandForm {
  bool is_known = false;
  ReplyTypes wrong_types = 0;  ///< the reply never has one of these; 0 if the form is unknown
};

/// form_of() for a call with more arguments than its PlainForm has.
CommandForm form_with_options(RedisCommand command, std::span<const std::string_view> args);

/// Returns what is known of a call outside MULTI. `args` include the name.
/// REQUIRES: the command accepts this number of arguments.
[[gnu::always_inline]] inline CommandForm form_of(RedisCommand command,
                                                  std::span<const std::string_view> args) {
  const PlainForm& plain = kPlainForms[static_cast<size_t>(command)];
  if (args.size() <= plain.most_arguments) [[likely]]
    return {.is_known = true, .wrong_types = plain.wrong_types};
  return form_with_options(command, args);
}

}  // namespace quorate::wire
