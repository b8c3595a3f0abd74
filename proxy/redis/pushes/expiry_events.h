// The keyspace events `expired` and `evicted` at a change of the primary. Only a primary makes
// them: its replica gets a DEL, and says `del`. Pure; ShardFeeds and SwitchoverEvents use it.
#pragma once

#include "backends/redis/events/keyspace_event.h"
#include "proxy/redis/messages/message_queue.h"

namespace quorate::redis {

bool is_expiry(const KeyspaceEvent& event);

/// Moves these events from the queue of a primary to that of its replica. They take the place of
/// the key's first `del` there, or else come first. Empties `of_primary`.
void keep_expiry_events(MessageQueue& of_primary, MessageQueue& of_replica);

}  // namespace quorate::redis
