// MessageId: names a message of a quorum pool, which is published on every server. The id stands in
// front of the payload, as "~q:m:PUBLISHER:SEQUENCE:". No client of a proxy sees it. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/base/text.h"

namespace quorate::redis {

inline constexpr std::string_view kMessageIdPrefix = "~q:m:";

struct MessageId {
  uint64_t publisher = 0;  ///< random
  uint64_t sequence = 0;   ///< rises with each message of the publisher
};

inline void append_message_id(std::string& out, MessageId id) {
  base::append_number(out.append(kMessageIdPrefix), id.publisher);
  base::append_number(out.append(":"), id.sequence);
  out.append(":");
}

/// Returns nothing if the payload has no id. Otherwise removes the id from `payload`.
inline std::optional<MessageId> take_message_id(std::string_view& payload) {
  if (!payload.starts_with(kMessageIdPrefix)) return std::nullopt;
  std::string_view rest = payload.substr(kMessageIdPrefix.size());
  const auto publisher = base::parse_integer<uint64_t>(base::cut_at(rest, ':'));
  const auto sequence = base::parse_integer<uint64_t>(base::cut_at(rest, ':'));
  if (!publisher || !sequence) return std::nullopt;
  payload = rest;
  return MessageId{*publisher, *sequence};
}

}  // namespace quorate::redis
