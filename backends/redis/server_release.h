// ServerRelease: the release of a Redis or Valkey server. It decides which subcommands, options and
// fields the proxy has in the commands that it answers in the server's place.
#pragma once

#include <compare>
#include <cstdint>
#include <string_view>

namespace quorate::redis {

/// Returns 700 for "7.0.15".
uint32_t release_in(std::string_view version);

/// The version of Redis that every Valkey reports in INFO.
inline constexpr std::string_view kRedisVersionOfValkey = "7.2.4";

/// An older release sorts first. Valkey sorts behind Redis 7.2, from which it descends.
struct ServerRelease {
  uint32_t redis = 700;  ///< as release_in() returns it
  uint32_t valkey = 0;   ///< 0 for Redis

  /// Returns the release of a server that reports this name and version in HELLO.
  static ServerRelease of(std::string_view name, std::string_view version);

  bool is_valkey() const { return valkey != 0; }
  auto operator<=>(const ServerRelease&) const = default;  // NOLINT(modernize-use-nullptr)
};

}  // namespace quorate::redis
