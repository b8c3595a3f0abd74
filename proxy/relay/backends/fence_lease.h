// FenceLease: makes a worker read the fence of its memcached servers again, while its map may be
// old.
//
// A memcached cannot end the connections of an old proxy, and only a handshake reads the fence. So
// a worker uses its connections only for kInterval after the process was last up to date. Then it
// replaces them, and again after each kInterval. See docs/internals/rollout.md.
#pragma once

#include <chrono>

#include "consensus/base/time.h"
#include "proxy/relay/core.h"

namespace quorate::relay {

class FenceLease {
 public:
  static constexpr base::Duration kInterval = std::chrono::seconds(1);
  /// After this time, not even the requests that are queued on a connection are sent there.
  static constexpr base::Duration kLongest = 2 * kInterval;

  explicit FenceLease(Core& core) : core_(core) {}

  void on_plan();
  void on_time() { core_.turn.wake_at(ends_at_); }
  /// If true, renew() must be called before the worker writes to a link.
  bool has_ended() const { return core_.turn.now() >= ends_at_; }
  void renew();

 private:
  void replace(link::Backend& backend, link::Link& link, bool is_late);

  Core& core_;
  base::Instant ends_at_ = base::kNever;  // kNever if no pool has a fence item
};

}  // namespace quorate::relay
