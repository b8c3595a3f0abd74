// What a client's request may change at a memcached server, as far as the copies must know it. A
// new lifetime is a change, too: a copy must not live longer than its original. Called by
// CacheReplicas.
#pragma once

#include <optional>

#include "backends/wire/memcached/memcached_binary.h"
#include "backends/wire/memcached/memcached_text.h"
#include "proxy/memcached/shards/shard_invalidator.h"

namespace quorate::memcached {

/// Both return nullopt if the request changes no item. REQUIRES: the request has at most one key.
std::optional<Write> write_of(const wire::TextRequest& request);
std::optional<Write> write_of(const wire::BinaryRequest& request);

}  // namespace quorate::memcached
