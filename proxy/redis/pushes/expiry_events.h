// The keyspace events `expired` and `evicted` at a change of the primary. Only a primary makes
// them: its replica gets a DEL, and says `del`. Pure; ShardFeeds gives it to FeedMerger.
#pragma once

#include "proxy/redis/messages/message_queue.h"

namespace quorate::redis {

/// Moves these events from the queue of the former primary to that of the `promoted` replica. They
/// take the place of the key's first `del` there, or else come first. Empties `former`.
void keep_expiry_events(MessageQueue& former, MessageQueue& promoted);

}  // namespace quorate::redis
