// MetaCommands: mg, ms, md and ma.
//
// A meta reply has a key or an opaque only if the request asks for it. So this class adds such a
// flag to the commands that return data, and the ReplyGuard checks and removes the flag. A command
// with an unknown flag uses a lent connection, because its value could look like a sync marker's
// reply.
#pragma once

#include <string>

#include "backends/wire/memcached/memcached_text.h"
#include "proxy/memcached/shards/cache_replicas.h"
#include "proxy/memcached/text_replies.h"

namespace quorate::memcached {

class MetaCommands {
 public:
  MetaCommands(relay::Core& relay, TextReplies& replies, CacheReplicas& replicas)
      : relay_(relay), replies_(replies), replicas_(replicas) {}

  /// Sends the command to the backend that owns its key. `frame` points to the client's bytes.
  DispatchResult send(Session& session, const wire::TextRequest& request, const char* frame);

 private:
  relay::Core& relay_;
  TextReplies& replies_;
  CacheReplicas& replicas_;
  std::string text_;
  uint32_t last_opaque_ = 0;
};

}  // namespace quorate::memcached
