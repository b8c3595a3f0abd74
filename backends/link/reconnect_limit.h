// ReconnectLimit: limits how often a worker reconnects to a backend that replies READONLY. The
// backend may really be a replica, and a script can forge the error, so reconnects are at least a
// second apart. Each Backend has one ReconnectLimit.
#pragma once

#include <cstdint>

#include "consensus/base/time.h"

namespace quorate::link {

class ReconnectLimit {
 public:
  /// Returns false if the last reconnect is too recent. Otherwise all connections up to
  /// `last_opening` (see Link::opening()) are stale from now on.
  bool begin(uint64_t last_opening, base::Instant now) {
    if (now < not_before_) return false;
    not_before_ = now + kPause;
    last_stale_ = last_opening;
    return true;
  }
  /// Returns true if the connection is older than the last reconnect.
  bool is_stale(uint64_t opening) const { return opening <= last_stale_; }

 private:
  static constexpr base::Duration kPause = std::chrono::seconds(1);

  base::Instant not_before_{};
  uint64_t last_stale_ = 0;
};

}  // namespace quorate::link
