// Greeting: the handshake on a new backend connection. The proxy logs in and waits for a reply
// before it sends any client's request. backends/redis and backends/memcached build the bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::link {

struct Credentials {
  std::string_view user;
  std::string_view password;
  uint16_t database = 0;  ///< redis: the server's database that clients see as 0
  bool readonly = false;  ///< redis: send READONLY, so that a cluster's replica answers reads
  /// redis: the connection's name. A named connection also asks for the server's mark.
  std::string_view name{};
  /// redis: with a name, the pool whose migration fence the connection asks for; or empty
  std::string_view fence_name{};
};

struct Greeting {
  std::string bytes;
  uint32_t replies = 0;
  uint32_t mark_reply = 0;   ///< the number of the reply with the server's mark, from 1; or 0
  uint32_t fence_reply = 0;  ///< likewise for the migration fence
};

struct ServerModule {
  std::string name;
  int64_t version = 0;
  std::string path;
  std::vector<std::string> arguments;
};

/// What a Redis server says about itself in its reply to HELLO, besides its
/// version. The proxy repeats it to its own clients.
struct ServerDescription {
  std::string name = "redis";  ///< or "valkey"
  std::string zone;            ///< Valkey's availability-zone; empty if it has none
  std::vector<ServerModule> modules;
};

/// The meaning of one reply in the handshake.
struct GreetingVerdict {
  std::string refusal{};               ///< the reason why the connection is unusable, or empty
  std::string server_version{};        ///< empty unless this reply has the version
  uint64_t client_id = 0;              ///< redis: the connection's id; 0 unless this reply has it
  std::string run_id{};                ///< redis: empty unless this reply has it
  ServerDescription description{};     ///< redis: comes with the version
  std::optional<bool> is_busy_late{};  ///< see Backend::is_busy_late
};

}  // namespace quorate::link
