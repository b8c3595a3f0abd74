// Where and how to connect to a server. All connections to servers take their address from here, so
// none can forget its TLS.
#pragma once

#include <string>
#include <string_view>

#include "backends/io/dialer.h"
#include "backends/tls/choice.h"
#include "proxy/config/settings.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::client {

/// For a Dialer.
io::Endpoint endpoint_of(const relay::BackendPlan& server);
/// For a BlockingSocket or a BlockingClient.
config::Address address_of(const relay::BackendPlan& server);

/// Returns words for the `status` with which a server's stream has ended.
std::string why_server_ended(const io::Stream& stream, int status);
/// Returns true if the words of a Dialer, a Stream or a BlockingSocket tell of a failure of TLS.
inline bool is_tls_failure(std::string_view why) { return why.starts_with("TLS: "); }
/// Returns true if these words tell that one end has not accepted the other's certificate, or its
/// lack. Then the server lives, and speaks TLS.
bool is_certificate_failure(std::string_view why);

/// Returns a Choice that accepts any server. It only serves to learn whether a server speaks TLS
/// and lives: its connections must carry no password and no data.
const tls::Choice& unverified_tls();

}  // namespace quorate::client
