// ServerConfig: those settings of one server that clients can notice, and the requests that read
// them. The server's bytes are hostile. Pure. ServerPoller and inspect_config() do the I/O, and
// server_differences.h compares.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "backends/redis/pipeline.h"

namespace quorate::control {

inline constexpr std::string_view kEventsSetting = "notify-keyspace-events";

/// A setting, or another property of a server.
struct VisibleSetting {
  enum class Source : uint8_t { kConfigGet, kInfo, kCommandInfo, kMemcached };
  /// Where clients can notice a difference.
  enum class Scope : uint8_t {
    kAllPools,
    kNoQuorum,   ///< a quorum pool hides it
    kDatabases,  ///< so does a backend with a `db`
    kPrimaries,  ///< also not at a replica, which an upgrade gives the new release first
  };

  std::string_view name;
  Source source;
  Scope scope;
  std::string_view effect;  ///< a sentence: what clients notice
};
std::span<const VisibleSetting> visible_settings();

struct ServerConfig {
  /// By VisibleSetting::name, in a form that is safe to show. What is missing is unknown.
  std::map<std::string_view, std::string> values{};
  uint32_t release = 0;  ///< see redis::release_in()
  bool is_replica = false;
  int cursor_bits = 0;  ///< the longest cursor of SCAN that is known

  /// Takes the reply to a SCAN.
  void note_cursor(std::string_view reply);
};

/// Reads one Redis server, any number of times. It asks for the commands only once for each
/// process, and rarely repeats a request that the server refuses.
class RedisConfigReader {
 public:
  /// Takes the reply to INFO, and returns the further commands, if any.
  redis::Pipeline on_info(std::string_view reply, const redis::CommandNames& names);
  /// Takes the replies to these commands.
  void on_replies(std::span<const std::string> replies);
  const ServerConfig& config() const { return config_; }

 private:
  void take_settings(std::span<const std::string> replies);
  void take_commands(std::string_view reply);

  ServerConfig config_;
  std::string run_id_;
  bool asks_commands_ = true;
  int readings_to_skip_ = 0;
};

/// Takes the replies to `stats` and to `stats settings`.
ServerConfig read_memcached_config(std::string_view stats, std::string_view settings);

}  // namespace quorate::control
