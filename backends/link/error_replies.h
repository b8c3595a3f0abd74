// The meaning of error replies, for the counters: the code of a backend's error, and the kind of
// failure that a client sees. Both sets are fixed, so no reply can add a label to the metrics.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "backends/link/counters.h"
#include "backends/link/reply_framer.h"
#include "backends/wire/memcached/memcached_binary.h"

namespace quorate::link {

/// Returns false if the reply is certainly no error. `reply` is a reply or its first piece.
[[gnu::always_inline]] inline bool may_be_error(Flavor flavor, std::string_view reply) {
  if (reply.empty()) return false;
  if (is_resp(flavor)) return reply[0] == '-' || reply[0] == '!';
  if (flavor == Flavor::kMemcachedText) {
    return reply[0] == 'S' || reply[0] == 'C' || reply[0] == 'E';
  }
  constexpr size_t kLowByteOfStatus = 7;
  return reply.size() >= wire::kBinaryHeaderBytes && reply[kLowByteOfStatus] != 0;
}

/// Returns the code of a RESP error's text, such as "OOM command not allowed".
ErrorCode code_of_text(std::string_view error);
/// Returns true if `text` quotes the error with which a Redis or a memcached refuses a login.
bool tells_of_refused_login(std::string_view text);
/// Returns "OOM" and the like, or "an error". The rest of an error's text may be client data.
std::string_view public_part_of(std::string_view error);
/// Returns nullopt if the reply is no error. A miss, NOT_STORED and EXISTS are no errors.
std::optional<ErrorCode> code_of_reply(Flavor flavor, std::string_view reply);
/// Returns nullopt if the reply is no error. The reply may be a backend's or the proxy's own.
std::optional<Failure> failure_of_reply(Flavor flavor, std::string_view reply);
/// Returns the codes of the errors among the elements of a whole RESP array, such as EXEC's reply.
std::vector<ErrorCode> inner_errors(std::string_view reply);

}  // namespace quorate::link
