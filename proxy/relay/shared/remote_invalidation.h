// RemoteInvalidation: an invalidation for a client of another worker (CLIENT TRACKING ON REDIRECT).
// If that client is gone, a notice goes back to the tracking client.
#pragma once

#include <cstdint>
#include <string>

#include "proxy/session/client_filter.h"

namespace quorate::relay {

struct RemoteInvalidation {
  session::ClientPlace to;
  session::ClientPlace from;
  std::string keys;             ///< the changed keys as a RESP array; empty means all keys
  uint64_t target_id = 0;       ///< the target's client id
  bool target_is_gone = false;  ///< the target `from` is gone; `to` is the tracking client
};

}  // namespace quorate::relay
