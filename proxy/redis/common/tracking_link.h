// A tracking link is a link of the proxy itself with CLIENT TRACKING. The server reports the next
// change of each key that was read there. TrackingLinks, ReplicaTracking and PopQueues use one.
#pragma once

#include <optional>
#include <string_view>

#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

/// The start of an invalidation in RESP3. An array of keys follows, or nil for all keys.
inline constexpr std::string_view kInvalidate = ">2\r\n$10\r\ninvalidate\r\n";

struct TrackingRequest {
  std::string_view name = "CLIENT";  ///< the command's spelling
  bool turns_on = true;
  link::Pending pending{};
};

/// Sends CLIENT TRACKING. On a link that tracks already, the reply shows that the link works.
inline void ask_to_track(Core& relay, link::Link& link, const Receiver& receiver,
                         TrackingRequest request = {}) {
  request.pending.arrival = relay.turn.now();
  const std::string bytes =
      wire::encode_command({request.name, "TRACKING", request.turns_on ? "ON" : "OFF"});
  relay.requests.send(link, bytes, receiver, request.pending);
}

/// Returns true if the link takes requests. A closed link is opened, and is asked to track first.
inline bool open_tracking_link(Core& relay, link::Link& link, const Receiver& receiver,
                               const TrackingRequest& request = {}) {
  if (link.state() == link::LinkState::kClosed) {
    if (!relay.backends.of(link).available() || !relay.backends.ensure_open(link)) return false;
    ask_to_track(relay, link, receiver, request);
  }
  return link.takes_requests();
}

/// Returns a cursor at the first key of an invalidation. Returns nothing if any key may have
/// changed: the server was flushed, or the push is not a whole invalidation.
inline std::optional<wire::RespCursor> invalidated_keys(const link::ReplyPiece& push) {
  if (!push.whole() || !push.view().starts_with(kInvalidate)) return std::nullopt;
  wire::RespCursor cursor(push.view().substr(kInvalidate.size()));
  wire::RespElement header;
  if (!cursor.read(header) || !header.is_array()) return std::nullopt;
  return cursor;
}

}  // namespace quorate::redis
