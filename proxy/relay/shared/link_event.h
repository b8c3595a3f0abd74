// LinkEvent: a worker's report about a backend, for the log and the health checks.
// BackendNews: what the control thread then tells every worker about it, outside the plan.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::relay {

/// The reason why a link was closed.
enum class LinkLoss : uint8_t {
  kRefused,   ///< the connection attempt failed
  kGreeting,  ///< the server refused the handshake: see Backend::last_refusal
  kTimedOut,  ///< the connection attempt timed out
  kClosed,    ///< the server or the network closed the connection
  kStuck,     ///< a request timed out
  kProtocol,  ///< the server broke its protocol
  kUnwanted,  ///< the proxy closed the connection; the backend has not failed
};

struct LinkEvent {
  enum class Kind : uint8_t {
    kDown,      ///< the last connection is gone, or no connection could be made
    kUp,        ///< the backend is connected again
    kLost,      ///< a ready connection was lost
    kFailed,    ///< a further connection attempt failed, or a request timed out
    kMoved,     ///< the backend redirects commands, or is no longer a primary
    kLate,      ///< the backend owes a reply and has sent nothing for link::kLateReply
    kReadonly,  ///< a plain backend replied as a replica, so its connections are renewed
    kMismatch,  ///< the backend's replies did not match their requests
  };
  uint32_t backend;
  Kind kind;
  LinkLoss loss;
  uint32_t failures_in_a_row;  ///< counted by this worker
  std::string refusal;         ///< the server's error, if it refused the handshake

  std::string_view mismatch{};  ///< kMismatch: a constant that describes the mismatch
  uint32_t closed_clients = 0;  ///< kMismatch: the number of clients that were closed
};

enum class BackendNews : uint8_t {
  kAnswers,      ///< a health check succeeds again after an outage
  kDown,         ///< an observer has found the server down, and its probes watch for its return
  kUnreachable,  ///< open connections get no reply, and the server is not just busy
  kReadonly,     ///< a worker has reported LinkEvent::Kind::kReadonly
  kReplaced,     ///< after kReadonly, the backend's address leads to another process
  kNewAddress,   ///< the backend's DNS name has moved to another IP address
  kConnectionClosed,  ///< the server or the network has closed a connection of this process
  kConnectionSilent,  ///< a connection of this process was given up, because it got no reply
};

}  // namespace quorate::relay
