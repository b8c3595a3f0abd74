// The forms of Redis commands that are known to get exactly one reply, and the types of that
// reply. Only these forms share a backend connection without sync markers
// (proxy/relay/backends/reply_guard.h).
//
// The forms come from command_traits.inc. A form is unknown if the name or any option is not listed
// there. Commands that run or load a script are always unknown: they put the client's bytes into
// status and error lines, and some servers do not remove line ends there.
// tests/integration/relay/line_ends_test.py tries line ends in every argument of every known form.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>

#include "backends/wire/command_traits.h"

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
  uint32_t max_arguments = 0;  ///< the name included; more arguments are options
  ReplyTypes wrong_types = 0;  ///< the types that the reply never has
};

/// The plain forms, indexed by RedisCommand, kUnknown included.
extern const std::array<PlainForm, kRedisCommandCount + 1> kPlainForms;

struct CommandForm {
  bool is_known = false;
  ReplyTypes wrong_types = 0;  ///< the types that the reply never has; 0 if the form is unknown
};

/// Returns form_of() for a call with more arguments than its PlainForm has.
CommandForm form_with_options(RedisCommand command, std::span<const std::string_view> args);

/// Returns the form of a call outside MULTI. `args` include the name.
/// REQUIRES: the command accepts this number of arguments.
[[gnu::always_inline]] inline CommandForm form_of(RedisCommand command,
                                                  std::span<const std::string_view> args) {
  const PlainForm& plain = kPlainForms[static_cast<size_t>(command)];
  if (args.size() <= plain.max_arguments) [[likely]]
    return {.is_known = true, .wrong_types = plain.wrong_types};
  return form_with_options(command, args);
}

}  // namespace quorate::wire
