// Broadcast: sends one memcached command, such as stats or flush_all, to all backends of a pool.
//
// If some backends are unavailable, the others still get the command. The reply to a read leaves
// the missing backends out, and the reply to a write names a backend that was not reached. An
// ejected backend whose keys have moved to other backends does not count as missing.
#pragma once

#include <string_view>
#include <vector>

#include "proxy/memcached/shards/cache_replicas.h"
#include "proxy/relay/clients/join.h"
#include "proxy/relay/core.h"

namespace quorate::memcached {

using session::Session;

class Broadcast {
 public:
  Broadcast(relay::Core& relay, bool is_write) : relay_(relay), is_write_(is_write) {}

  /// Returns kUnavailable if no backend can be reached. Chooses a link to each backend.
  relay::OrWait<relay::Pick> pick(Session& session);
  /// Returns the backend to name in the error. REQUIRES: pick() returned kUnavailable.
  const link::Backend& first() const { return *recipients_.front().backend; }

  /// Returns a new join for the replies to `bytes`. REQUIRES: pick() returned kLink.
  relay::Join& send(Session& session, std::string_view bytes, relay::JoinKind kind, bool needs_sync,
                    bool is_silent);
  /// Tells the replicas of every recipient, if the request is a write. REQUIRES: send() has run.
  void notify_replicas(CacheReplicas& replicas, const auto& request) const {
    for (const Recipient& one : recipients_) {
      if (one.link != nullptr && replicas.wants(false)) replicas.on_request(*one.link, request);
    }
  }

 private:
  struct Recipient {
    link::Backend* backend;
    link::Link* link;  ///< nullptr if the backend is unavailable
  };

  relay::Core& relay_;
  const bool is_write_;
  std::vector<Recipient> recipients_;
};

/// Returns the replies of the backends that answered.
std::vector<std::string_view> replies_of(const relay::Join& join);

}  // namespace quorate::memcached
