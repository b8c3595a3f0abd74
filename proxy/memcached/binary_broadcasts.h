// BinaryBroadcasts: the binary requests that go to all backends (broadcast.h): STAT, whose numbers
// are added up, and FLUSH.
#pragma once

#include <string>
#include <string_view>

#include "proxy/memcached/binary_replies.h"
#include "proxy/memcached/shards/cache_replicas.h"

namespace quorate::memcached {

class BinaryBroadcasts {
 public:
  BinaryBroadcasts(relay::Core& relay, BinaryReplies& replies, CacheReplicas& replicas)
      : relay_(relay), replies_(replies), replicas_(replicas) {}

  /// Sends `bytes`, the forwarded form of `request`, to all backends.
  DispatchResult send(Session& session, const wire::BinaryRequest& request, std::string_view bytes);
  /// Writes the client's reply to `out`.
  void render(const relay::Join& join, std::string& out) const;

 private:
  relay::Core& relay_;
  BinaryReplies& replies_;
  CacheReplicas& replicas_;
};

}  // namespace quorate::memcached
