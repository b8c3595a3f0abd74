// The name, class and key of a memcached request, for relay::Meter.
#pragma once

#include <cstdint>

#include "backends/wire/memcached/memcached_binary.h"
#include "backends/wire/memcached/memcached_text.h"
#include "proxy/relay/shared/sample.h"

namespace quorate::memcached {

/// `choice` selects one of several keys.
relay::CommandFacts facts_of_request(const wire::TextRequest& request, uint64_t choice);
/// A binary request has the name of the text command that does the same.
relay::CommandFacts facts_of_request(const wire::BinaryRequest& request);

}  // namespace quorate::memcached
