// Logs a new session in as the user that its client's certificate names (`user_from`).
//
// From then on, the session is like one that has sent AUTH: a reload applies the user's new rules,
// AUTH changes the user, and RESET logs out. The worker calls this once, after the handshake.
#pragma once

#include "backends/tls/certificate.h"
#include "backends/tls/choice.h"
#include "proxy/relay/shared/serving_plan.h"
#include "proxy/session/session.h"

namespace quorate::relay {

/// The first name that equals an enabled user of a Redis pool counts. Without one, the session
/// stays as it is. No certificate names "default": many CAs issue that name, and it would replace
/// the pool's password. REQUIRES: `verified` was verified, and the session has run no command.
void log_in_by_certificate(const PoolPlan& pool, session::Session& session,
                           const tls::Certificate& verified, tls::UserFrom from);

}  // namespace quorate::relay
