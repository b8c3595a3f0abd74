// The name, class and key of a memcached request, for relay::Meter and relay::Tracer.
#pragma once

#include <cstdint>
#include <string_view>

#include "backends/wire/memcached/memcached_binary.h"
#include "backends/wire/memcached/memcached_text.h"
#include "proxy/relay/shared/sample.h"
#include "proxy/relay/shared/slow_log.h"

namespace quorate::memcached {

/// `choice` selects one of several keys.
relay::CommandFacts facts_of_request(const wire::TextRequest& request, uint64_t choice);
/// A binary request has the name of the text command that does the same.
relay::CommandFacts facts_of_request(const wire::BinaryRequest& request);

/// These two return the name and the first key of a text or binary request. `start` may be any
/// bytes, and may end before or behind the end of the request. A key that is cut ends with "...".
relay::CommandText text_of_line(std::string_view start);
relay::CommandText text_of_packet(std::string_view start);

}  // namespace quorate::memcached
