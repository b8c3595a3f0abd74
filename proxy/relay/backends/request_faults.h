// A drill's fault on single requests: a flaky backend, or a fault that only some clients notice.
// The other clients share the backend's connections, so the fault acts before a command is sent.
//
//   dead     the command fails at once
//   frozen   the command waits until the fault ends, or fails at the pool's wait limit
//   slow     the command waits for the delay, counted from its arrival
//   flaky    a share of the commands fails at once
//
// A command that fails here was certainly not executed. A waiting command is dispatched again, so
// each decision follows from the session's state alone, and is the same at every attempt.
#pragma once

#include "backends/link/backend.h"
#include "consensus/base/time.h"
#include "proxy/relay/backends/pick.h"
#include "proxy/session/session.h"

namespace quorate::relay {

struct RequestFate {
  Pick pick = Pick::kLink;
  base::Instant until{};  ///< only for Pick::kWait
};

/// Returns what Backend::request_fault() does to the session's next command.
RequestFate fate_of_request(const session::Session& session, const link::Backend& backend,
                            base::Instant now);

}  // namespace quorate::relay
