// Asks the system's resolver for all addresses of a name.
#pragma once

#include <string>

#include "proxy/control/discovery/name_history.h"

struct addrinfo;

namespace quorate::control {

/// Returns the hints for getaddrinfo() whose result lookup_of() takes.
const addrinfo& lookup_hints();

/// Returns the IPv4 addresses, or the IPv6 addresses if there is no other: a server with both must
/// not count twice. The result is sorted, and has no duplicates.
Lookup lookup_of(const addrinfo* found);

/// Blocks until the resolver answers.
Lookup look_up(const std::string& name);

}  // namespace quorate::control
