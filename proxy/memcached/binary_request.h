// The properties of a framed binary request that the dialect and its broadcasts need.
#pragma once

#include "backends/wire/memcached/memcached_binary.h"
#include "backends/wire/memcached/memcached_match.h"

namespace quorate::memcached {

/// Returns true if the request can safely be sent a second time.
inline bool only_reads(wire::BinaryOpcode loud) {
  switch (loud) {
    case wire::BinaryOpcode::kGet:
    case wire::BinaryOpcode::kGetK:
    case wire::BinaryOpcode::kGat:  // idempotent
    case wire::BinaryOpcode::kGatK:
    case wire::BinaryOpcode::kTouch:
    case wire::BinaryOpcode::kVersion:
    case wire::BinaryOpcode::kStat: return true;
    default: return false;
  }
}

/// Returns false if the request has no key, or if its key is a topic or a login mechanism.
inline bool names_item(const wire::BinaryRequest& request) {
  using enum wire::BinaryOpcode;
  return !request.key.empty() && request.loud != kStat && request.loud != kSaslAuth &&
         request.loud != kSaslStep;
}

/// Returns true for a STAT whose topic is not known to give a plain reply. It needs sync markers.
inline bool has_odd_topic(const wire::BinaryRequest& request) {
  return request.loud == wire::BinaryOpcode::kStat && !wire::is_plain_stats_topic(request.key);
}

}  // namespace quorate::memcached
