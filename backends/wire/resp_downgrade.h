// Converts a RESP3 reply into the reply that a server would give to a RESP2 client.
//
// Maps and sets become arrays. Doubles, big numbers and verbatim texts become bulks. Booleans
// become integers. Two things depend on the command (ReplyShape): nil is either "$-1" or "*-1", and
// RESP2 flattens some nested pairs.
//
// Quorum pools need the conversion, because they use RESP3 internally. The conversion makes one
// pass with a bounded stack, and allocates only for its output.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "backends/wire/redis_commands.h"

namespace quorate::wire {

struct ReplyShape {
  bool nil_is_array : 1 = false;        ///< the whole reply, if nil, is "*-1"
  bool inner_nil_is_array : 1 = false;  ///< a nested nil is "*-1" (GEOPOS, XREADGROUP)
  bool last_nil_is_array : 1 = false;   ///< the last element, if nil, is "*-1" (XPENDING)
  bool pairs_are_flat : 1 = false;      ///< an array of pairs is one array (WITHSCORES)
  bool map_is_pairs : 1 = false;        ///< a map is an array of pairs (XREAD)

  bool operator==(const ReplyShape&) const = default;
};

/// Returns the shape of the reply to one call. `args` include the name.
ReplyShape reply_shape_of(RedisCommand command, std::span<const std::string_view> args);

/// Appends `resp3`, one whole reply, as RESP2. Appends an error instead if the reply is malformed,
/// or nested deeper than limits::kReplyDepth.
void append_as_resp2(std::string_view resp3, ReplyShape shape, std::string& out);
/// Appends the reply of EXEC as RESP2. Each element of the array has its own shape.
void append_as_resp2(std::string_view resp3, ReplyShape shape, std::span<const ReplyShape> elements,
                     std::string& out);

}  // namespace quorate::wire
