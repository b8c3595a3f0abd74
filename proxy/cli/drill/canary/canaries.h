// Canaries: checked traffic through a listener, on threads of their own. The canaries write
// registers, counters and sets, remember every reply, and look for each acknowledged write later.
//
// Memory is bounded however long the canaries run: they check and retire their keys in turns.
// Called by drills and by the playground.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "consensus/base/result.h"
#include "consensus/cluster/topology.h"
#include "proxy/cli/pool_listeners.h"
#include "proxy/drill/canary/canary_results.h"

namespace quorate::cli {

struct CanaryOptions {
  std::string pool;  ///< the name in the results
  cluster::Protocol protocol = cluster::Protocol::kRedis;
  /// host:port or socket paths. Clients spread over them, and move on when a connection fails.
  std::vector<PoolListener> listeners;
  /// If set, the URL of an endpoint that is not quorate (endpoint_url.h). It replaces `listeners`,
  /// `protocol` and `node_of`.
  std::string endpoint;
  std::string secret;      ///< makes a connection the drill's own; empty for an ordinary client
  std::string key_prefix;  ///< such as "~q:d:14:"
  /// Returns the ring node of a key, so that each of the `node_count` nodes gets keys. May be
  /// empty.
  std::function<uint32_t(const std::string& key)> node_of;
  uint32_t node_count = 1;
  uint32_t rate = 200;  ///< commands per second, at most; only the last checks are faster
  bool checks_linearizability = false;
  bool only_strings = false;  ///< the pool has no sets
  /// Servers may forget whole keys, which then count as missed. Always true for memcached.
  bool is_cache = false;
  /// A write is looked for until it is this old. For a drill: at least its whole length.
  base::Duration watch_for = std::chrono::minutes(10);
  /// A command without a reply ends after this time. It must be longer than a fault's delay.
  base::Duration timeout = std::chrono::seconds(2);
};

class Canaries {
 public:
  /// Returns running canaries, or why no listener accepts them.
  static base::Result<std::unique_ptr<Canaries>, std::string> start(CanaryOptions options);
  virtual ~Canaries() = default;

  /// Returns what is known so far. `lost` covers the keys that were checked so far.
  virtual drill::CanaryResults progress() const = 0;
  /// Stops writing, looks for every acknowledged write, and deletes the keys. Waits at most
  /// `max_wait`, and one timeout, for keys that cannot be read. May be called once.
  virtual drill::CanaryResults finish(base::Duration max_wait) = 0;
};

}  // namespace quorate::cli
