// WorkloadOptions: the settings of one run of the canaries, and its bounds.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "consensus/base/time.h"
#include "consensus/cluster/canary_keys.h"
#include "consensus/cluster/topology.h"

namespace quorate::canary {

/// A closed key costs about 1.5 KB in the program.
inline constexpr size_t kMaxKeys = 50'000;

struct WorkloadOptions {
  cluster::Protocol protocol = cluster::Protocol::kRedis;
  std::string key_prefix;
  /// Returns the ring node of a key. May be empty.
  std::function<uint32_t(const std::string& key)> node_of;
  uint32_t node_count = 1;
  uint32_t rate = 200;
  /// A key that is this old is checked for the last time, and deleted.
  std::chrono::seconds watch_for = std::chrono::minutes(10);
  bool is_cache = false;
  bool checks_linearizability = false;
  /// No key is a set. A counter shows each of its writes as exactly as a set does.
  bool only_strings = false;

  std::chrono::seconds life() const { return watch_for + cluster::kSpareCanaryLife; }
  /// Returns true if a key may have expired, by a server's clock that is some minutes ahead.
  bool may_have_expired(base::Instant created, base::Instant now) const {
    return now - created > watch_for + cluster::kSpareCanaryLife / 2;
  }
};

}  // namespace quorate::canary
