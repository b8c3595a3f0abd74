// Addresses as text: "host:port", "[v6]:port", "unix:/path". Syntax only: nothing is resolved.
#pragma once

#include <string>
#include <string_view>

#include "consensus/base/result.h"
#include "proxy/config/settings.h"

namespace quorate::config {

/// Returns the address, or an error message that quotes the text.
base::Result<Address, std::string> parse_address(std::string_view text);

/// Returns true for a unix socket, "localhost", 127.0.0.0/8 and ::1.
bool is_loopback(const Address& address);

/// Returns true for "0.0.0.0" and "::".
bool is_wildcard_host(const Address& address);

/// Returns true if listeners on the two addresses would conflict: they have the same socket path,
/// or the same port and host. A wildcard conflicts with every host of its family.
bool overlap(const Address& a, const Address& b);

/// Returns true if a connection from this machine to `target` certainly reaches a listener on
/// `listening`. Handles "localhost" and wildcards.
bool arrives_at(const Address& target, const Address& listening);

}  // namespace quorate::config
