// Keyspace events as a server publishes them, and the markers that the proxies put between
// them. docs/internals/keyspace-events.md has the protocol. The code does no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace quorate::redis {

/// The views lie within the channel or the payload.
struct KeyspaceEvent {
  uint32_t database = 0;
  std::string_view name;
  std::string_view key;
};

inline constexpr const char* kEventSetting = "notify-keyspace-events";
/// `flags` is the value of that setting.
inline bool makes_events(std::string_view flags) {
  return flags.find_first_of("KESTIV") != std::string_view::npos;
}
inline bool makes_miss_events(std::string_view flags) {
  return makes_events(flags) && flags.contains('m');
}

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

/// The channel of the markers of switchovers, and of those around the proxies' own commands.
inline constexpr std::string_view kEventChannel = "~q:e:events";
inline constexpr uint32_t kClusterVersionOfEventChannel = 4;
/// Begins the marker that precedes FAILOVER. A name of the attempt follows.
inline constexpr std::string_view kSwitchoverMarker = "switchover:";
/// Ends the keys on which quorate tries its rights. Their misses are hidden.
inline constexpr std::string_view kTrialSuffix = "~q:trial";

// These functions return a command as a script that has the same reply, and puts markers around its
// events. The command has one key.
std::string marked_write(std::span<const std::string_view> words);
/// REQUIRES: `words` is an EVAL of a script of the proxy. A client's text could leave its guard.
std::string marked_script(std::span<const std::string_view> words);
/// Returns nullopt for other commands than reads. The markers come only if the key is missing.
std::optional<std::string> marked_read(std::span<const std::string_view> words);

/// Finds the events of these scripts among the messages of one server.
class OwnEvents {
 public:
  /// Takes each message of kEventChannel. Returns true if a script begins.
  bool on_marker(std::string_view text);
  /// Takes each event. An expiry that the script has only noticed is not its own.
  bool is_own(const KeyspaceEvent& event);

 private:
  std::optional<std::string> key_;  // set between the two markers
};

}  // namespace quorate::redis
