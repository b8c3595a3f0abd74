// Derives the ring name of a backend without a configured name from its address. Each distribution
// has its own rule, and all programs that share a ring must use the same rule.
//
//   address               ring                  ketama, modula, random   libmemcached-*
//   "10.0.0.1:6379"       as written            "10.0.0.1:6379"          "10.0.0.1:6379"
//   "10.0.0.1:11211"      as written            "10.0.0.1"               "10.0.0.1"
//   "[::1]:6379"          as written            "::1:6379"               "::1:6379"
//   "unix:/run/redis"     as written            "/run/redis:"            "/run/redis:0"
#pragma once

#include <string>
#include <string_view>

#include "consensus/ring/placement.h"

namespace quorate::ring {

/// Returns the ring name for "host:port", "[v6]:port" or "unix:/path". Returns any other `address`
/// unchanged.
std::string ring_name(Distribution distribution, std::string_view address);

}  // namespace quorate::ring
