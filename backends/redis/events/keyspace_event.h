// Keyspace events as a server publishes them, and the markers that the runner of a migration puts
// between them. docs/internals/keyspace-events.md has the protocol. The code does no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::redis {

/// The views lie within the channel or the payload.
struct KeyspaceEvent {
  uint32_t database = 0;
  std::string_view name;
  std::string_view key;
};

/// Also returns true for the channels of the events about fields, which Redis has from 8.8 on.
bool is_keyspace_channel(std::string_view channel);
/// Returns nullopt if no server would make this message. The bytes may be hostile.
std::optional<KeyspaceEvent> read_keyspace_event(std::string_view channel,
                                                 std::string_view payload);

/// Says that only a plan with a higher epoch of the pool can judge the server's later events.
struct EventMarker {
  uint64_t epoch = 0;
  bool is_in_pause = false;  ///< the earlier events belong to the ring before this pause

  /// Returns nullopt if `text` is no marker.
  static std::optional<EventMarker> read(std::string_view text);
  std::string text() const;
};

/// `pool` is the pool's name in the fence.
std::string event_marker_channel(std::string_view pool);

/// Returns `requests` with each read of one key as a script that has the same reply, and makes no
/// `keymiss` event of that key.
std::string without_key_misses(std::string_view requests);

}  // namespace quorate::redis
