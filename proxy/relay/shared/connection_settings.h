// Decides which changes of a backend's settings concern its open connections. The backend keeps its
// id through all of them. The relay and the prober call this.
#pragma once

#include "proxy/relay/shared/serving_plan.h"

namespace quorate::relay {

/// Returns true if the handshake has changed: the login, READONLY, or what TLS asks of the server.
/// A new certificate of the proxy is no such change.
bool needs_new_connections(const BackendPlan& before, const BackendPlan& after);

}  // namespace quorate::relay
