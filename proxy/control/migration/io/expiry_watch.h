// ExpiryWatch: keeps a migration from losing `expired` and `hexpired` events. It blocks. Failures
// are thrown as keys::Error.
//
// A server notices an expiry at some later time. If the copy goes before the cutover and the
// original after it, neither server owns the key at its event. So the source must look at each key
// that may have expired at the target. That makes the source notice the expiry.
// Valkey notices the expiry of a field only in the background, so the runner must wait for that.
#pragma once

#include <cstddef>
#include <map>
#include <span>

#include "proxy/client/keys/change_feed.h"
#include "proxy/client/keys/dumps.h"
#include "proxy/control/migration/io/proxy_fence.h"

namespace quorate::control {

class ExpiryWatch {
 public:
  /// The references must outlive the object.
  ExpiryWatch(const MigrationSite& site, NodeConnections& nodes) : site_(site), nodes_(nodes) {}

  /// Must precede the first copy. Does nothing if no source makes keyspace events.
  void start(keys::RetryPolicy& retry_policy);
  bool is_started() const { return !targets_.empty(); }
  /// A target drops a copy that arrives after its expiry, and tells nobody.
  void on_copied(std::span<const keys::KeyFacts> keys);
  /// Takes the names that have arrived, so that the targets need not hold them.
  void listen();
  /// Returns true if the sources have noticed each expiry that the targets have noticed before the
  /// call. It waits for them until `deadline`.
  bool catch_up(base::Instant deadline = {});
  /// Returns true if a copy has changed since catch_up(), at a target that is also a source.
  bool has_changes_at_sources();

 private:
  /// The keys that a source still has to look at go back into the feed.
  void look_at_sources(size_t target, keys::ChangeFeed& feed, base::Instant deadline = {});

  const MigrationSite& site_;
  NodeConnections& nodes_;
  std::map<size_t, keys::ChangeFeed> targets_;
};

}  // namespace quorate::control
