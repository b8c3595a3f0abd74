// Where and how to connect to a server. All connections to servers take their address from here, so
// none can forget its TLS.
#pragma once

#include "backends/io/dialer.h"
#include "backends/tls/choice.h"
#include "consensus/base/error.h"
#include "proxy/config/settings.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::client {

/// For a Dialer.
io::Endpoint endpoint_of(const relay::BackendPlan& server);
/// For a BlockingSocket or a BlockingClient.
config::Address address_of(const relay::BackendPlan& server);

/// Explains the `status` with which a server's stream has ended.
base::Error why_server_ended(const io::Stream& stream, int status);
/// Explains the end of a connection to an address that the server's name has left.
base::Error why_address_is_left();

/// Returns a Choice that accepts any server. It only serves to learn whether a server speaks TLS
/// and lives: its connections must carry no password and no data.
const tls::Choice& unverified_tls();

}  // namespace quorate::client
