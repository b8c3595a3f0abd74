// The handshake with a memcached server: a login if there are credentials (ASCII for text, SASL
// PLAIN for binary), then `version`. The server must reply before any request is sent.
//
// These functions build and interpret bytes, and do no I/O.
#pragma once

#include <string_view>

#include "backends/link/greeting.h"
#include "backends/link/link.h"

namespace quorate::memcached {

/// REQUIRES: a memcached flavor.
link::Greeting greeting(link::Flavor flavor, const link::Credentials& credentials);
link::GreetingVerdict judge_greeting_reply(link::Flavor flavor, std::string_view reply);

}  // namespace quorate::memcached
