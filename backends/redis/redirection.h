// Redirection: an error with which a server asks for a retry, later or on another server. Nodes of
// a Redis Cluster and replicas send such errors. The command was not executed.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::redis {

struct Redirection {
  enum class Kind : uint8_t {
    kNone,     ///< an ordinary reply
    kMoved,    ///< MOVED: `host` and `port` have the slot
    kAsk,      ///< ASK: the key may have moved to `host` and `port`; send ASKING there
    kLater,    ///< TRYAGAIN, CLUSTERDOWN: retry after a while
    kPrimary,  ///< READONLY, or UNBLOCKED by force: the server is not the primary
    kNotHere,  ///< LOADING, MASTERDOWN: this replica cannot serve reads now
  };
  Kind kind = Kind::kNone;
  std::string_view host;  ///< empty for the host that sent the error
  uint16_t port = 0;
};

/// Returns kLater for a malformed redirection. REQUIRES: `reply` begins with '-'.
Redirection redirection_of(std::string_view reply);

/// The key of a probe that needs no particular key. MONITOR hides such probes.
inline constexpr std::string_view kProbeKey = "~q:probe";

/// Appends a command that changes nothing, and that a server refuses whenever it refuses writes.
void append_write_probe(std::string& out, std::string_view key);

/// Returns true if `reply` has the words with which a killed script or function ends.
inline bool tells_of_kill(std::string_view reply) {
  return reply.contains("Script killed by user with ");
}

/// Returns true if `replies` contain an error that shows the server to be a replica, also inside
/// the reply of EXEC. Values are skipped, so `replies` must start at the start of a reply.
bool has_replica_error(std::string_view replies);

}  // namespace quorate::redis
