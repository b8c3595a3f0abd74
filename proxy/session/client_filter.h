// Types for commands that concern the clients of every worker, such as CLIENT LIST and CLIENT KILL.
// The types are plain values, because they are passed between worker threads.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "backends/redis/server_release.h"
#include "consensus/base/slab.h"

namespace quorate::session {

/// The other end of a client's connection.
struct PeerAddress {
  std::array<uint8_t, 16> ip{};
  uint16_t port = 0;
  uint8_t ip_bytes = 0;  ///< 4 or 16; 0 for a unix socket

  /// Returns "127.0.0.1:40312" or "[::1]:40312". For a unix socket it returns "/path:0", as
  /// redis-server does.
  std::string text(const std::string& local) const;
  /// Returns "127.0.0.1" or "::1", and "" for a unix socket.
  std::string ip_text() const;
  /// Returns true for 127.0.0.0/8, also in the form of IPv6, and for ::1.
  bool is_loopback() const;
  bool operator==(const PeerAddress&) const = default;
};

/// A client of any worker of this process.
struct ClientPlace {
  uint32_t worker = 0;
  base::SlabId session{};

  bool operator==(const ClientPlace&) const = default;
};

enum class ClientField : uint8_t {
  kType,
  kAddress,
  kLocalAddress,
  kUser,
  kName,
  kLibraryName,
  kLibraryVersion,
  kDatabase,
  kIp,
  kFlags,
  kCapabilities,
};

/// A field must equal the value. kFlags and kCapabilities must have every letter of the value.
struct ClientCondition {
  ClientField field{};
  bool is_negated = false;
  std::string value;
};

/// A client matches if all parts hold.
struct ClientFilter {
  uint32_t pool = 0;
  std::vector<uint64_t> ids;        ///< ascending; empty matches every client
  std::vector<uint64_t> other_ids;  ///< ascending; these clients do not match
  std::vector<ClientCondition> conditions;
  int64_t min_age_s = 0;
  int64_t min_idle_s = 0;
  std::optional<uint64_t> skip;  ///< the id of the calling client
};

/// A request to one worker about its clients.
struct ClientQuestion {
  enum class Kind : uint8_t { kList, kKill, kPause, kUnpause, kUnblock, kLocate, kRefresh };
  Kind kind{};
  ClientFilter filter;
  redis::ServerRelease release;  ///< kList: decides on the fields of a line
  int64_t pause_ms = 0;
  bool pause_writes_only = false;
  bool unblock_with_error = false;
  bool is_old_kill = false;  ///< CLIENT KILL with only an address, which replies OK or an error
  bool kills_asker = false;  ///< the calling client is closed after its reply
  bool is_silent = false;    ///< the calling client wants no reply
  uint64_t asker = 0;        ///< the id of the calling client
  size_t asker_bytes = 0;    ///< the size of the caller's command
  /// kRefresh asks nothing. When it returns, the caller's worker has a plan with all that the
  /// control thread had been sent before. This function then makes the reply, on that worker.
  std::function<std::string()> make_reply{};
};

struct ClientAnswer {
  std::string lines;                 ///< kList
  bool is_too_large = false;         ///< kList: max_memory has no room for the lines
  uint64_t count = 0;                ///< kKill, kUnblock
  std::optional<ClientPlace> place;  ///< kLocate
};

}  // namespace quorate::session
