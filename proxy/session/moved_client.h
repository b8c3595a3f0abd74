// MovedClient: what one process tells another about a client connection in an upgrade. A client
// moves only between two commands, so this is all that it has said, and all that it has sent since.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "backends/link/link.h"
#include "backends/link/selection.h"
#include "consensus/base/limits.h"
#include "proxy/session/client_filter.h"

namespace quorate::session {

struct MovedClient {
  /// The most bytes of `unread` and of the client's names together. A client with more stays.
  static constexpr size_t kMaxBytes = limits::kMiB;
  /// The most bytes of `unread` in an announcement.
  static constexpr size_t kMaxSubscribeBytes = 24 * limits::kMiB;

  /// A subscriber or a monitor moves in two steps: see relay/clients/session_transfer.h.
  enum class Step : uint8_t {
    kOnly,
    kAnnouncement,  ///< the client stays so far; `unread` has the commands that subscribe
    kAnnounced,     ///< the other process has the socket already
  };
  struct TopicCounts {
    uint64_t of_pool = 0;
    uint64_t of_sentinel = 0;
    bool monitors = false;

    bool operator==(const TopicCounts&) const = default;
  };
  /// See session::Tracking. The tracked keys do not move, so all keys are invalidated.
  struct Tracking {
    bool broadcasts = false;
    bool opts_in = false;
    bool opts_out = false;
    bool skips_own = false;
    bool caching = false;
    bool lost_target = false;
    uint64_t redirect = 0;
    std::vector<std::string> prefixes{};

    bool operator==(const Tracking&) const = default;
  };

  std::string pool;
  std::string listener;
  uint64_t id = 0;
  uint32_t age_s = 0;
  uint32_t idle_s = 0;
  link::Flavor flavor{};
  link::Selection selection = 0;
  uint8_t failed_logins = 0;
  bool flavor_known = false;
  bool authenticated = false;
  bool replies_off = false;
  bool skip_next_reply = false;
  bool has_written = false;
  bool has_uncounted_write = false;
  bool is_raw = false;
  bool hides_sets = false;
  bool hides_misses = false;
  std::string user;  ///< empty if the session has no ClientDetails
  std::string name;
  std::string library_name;
  std::string library_version;
  bool no_evict = false;
  bool follows_redirects = false;
  bool has_sentinel_login = false;
  bool at_sentinel_port = false;
  std::string unread;  ///< bytes that were read from the socket, but not executed
  std::string tls;     ///< the keys and the state of a TLS connection; empty for a plain one
  PeerAddress peer{};  ///< from a header of the PROXY protocol; without an IP for other clients

  Step step = Step::kOnly;
  TopicCounts topics{};      ///< only in an announcement
  bool watch_lost = false;   ///< the client has watched keys, so its next EXEC gets nil
  bool is_in_multi = false;  ///< the queued commands are lost, so EXEC gets -EXECABORT
  bool is_redirect_target = false;
  std::optional<Tracking> tracking{};

  /// Returns true if the client needs the fields from `step` on.
  bool has_state() const {
    return step != Step::kOnly || watch_lost || is_in_multi || is_redirect_target ||
           tracking.has_value();
  }
  bool operator==(const MovedClient&) const = default;
};

/// Returns the worker that gets the client with this id in the new process.
inline uint32_t worker_of_moved(uint64_t id, size_t workers) {
  return static_cast<uint32_t>(id % workers);
}

}  // namespace quorate::session
