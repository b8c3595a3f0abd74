#include "proxy/client/endpoints.h"

#include <uv.h>

#include <utility>

#include "backends/io/stream.h"
#include "backends/tls/profile.h"
#include "consensus/base/assert.h"

namespace quorate::client {

io::Endpoint endpoint_of(const relay::BackendPlan& server) {
  return {.host = server.host, .port = server.port, .path = server.path, .tls = server.tls};
}

config::Address address_of(const relay::BackendPlan& server) {
  return {.host = server.host, .port = server.port, .path = server.path, .tls = server.tls};
}

base::Error why_server_ended(const io::Stream& stream, int status) {
  return status == UV_EOF ? base::error_of(base::ErrorKind::kClosed, {" by the server"})
                          : stream.why_ended(status);
}

base::Error why_address_is_left() {
  return base::error_of(base::ErrorKind::kClosed, {", because its name has a new address"});
}

const tls::Choice& unverified_tls() {
  static const tls::Choice choice = [] {
    const tls::Material material{.name = "(unverified)", .verify = tls::Verify::kNone};
    auto profile = tls::Profile::make(material);
    ASSERT(profile.ok());  // the material names no file and no cipher
    return tls::Choice{.name = material.name, .profile = std::move(profile).value()};
  }();
  return choice;
}

}  // namespace quorate::client
