// TextBroadcasts: the text commands that go to all backends (broadcast.h): stats, flush_all,
// verbosity, lru_crawler and the operator commands. Statistics are added up. For the other
// commands, the worst reply becomes the client's reply.
#pragma once

#include <string>

#include "backends/wire/memcached/memcached_text.h"
#include "proxy/memcached/shards/cache_replicas.h"
#include "proxy/memcached/text_replies.h"

namespace quorate::memcached {

class TextBroadcasts {
 public:
  TextBroadcasts(relay::Core& relay, TextReplies& replies, CacheReplicas& replicas)
      : relay_(relay), replies_(replies), replicas_(replicas) {}

  /// Returns true if the command has words that are passed on unchecked, or if its reply shows raw
  /// keys. Such a command must use send() even in a pool with one backend.
  static bool needs_sync(const wire::TextRequest& request);
  DispatchResult send(Session& session, const wire::TextRequest& request, const char* frame);
  /// Returns false if the backends' replies do not fit together. Writes the client's reply to
  /// `out`.
  bool render(const relay::Join& join, std::string& out) const;

 private:
  relay::Core& relay_;
  TextReplies& replies_;
  CacheReplicas& replicas_;
  std::string text_;
};

}  // namespace quorate::memcached
