// MovedClient: what one process tells another about a client connection in an upgrade. A client
// moves only between two commands, so this is all that it has said, and all that it has sent since.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "backends/link/link.h"
#include "backends/link/selection.h"
#include "consensus/base/limits.h"
#include "proxy/session/client_filter.h"

namespace quorate::session {

struct MovedClient {
  /// The most bytes of `unread` and of the client's names together. A client with more stays.
  static constexpr size_t kMaxBytes = limits::kMiB;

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

  bool operator==(const MovedClient&) const = default;
};

}  // namespace quorate::session
