// VersionedTransactions: MULTI, EXEC and WATCH in a versioned pool. A transaction has one key and
// makes one new version of that key, unless it is a read (ReplicatedCommand::end_transaction()).
// The proxy holds the queued commands until EXEC, and refuses a second key before anything is sent.
#pragma once

#include "backends/redis/replicated_command.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/data/paused_writes.h"
#include "proxy/redis/replication/replication.h"

namespace quorate::redis {

class VersionedTransactions {
 public:
  VersionedTransactions(Core& relay, Replication& replication, OwnReplies& replies,
                        PausedWrites& paused_writes)
      : relay_(relay),
        replication_(replication),
        replies_(replies),
        paused_writes_(paused_writes) {}

  /// Returns nothing if the command is no part of a transaction. Otherwise runs or queues the
  /// command.
  Stop intercept(const Command& command);

 private:
  Progress watch(const Command& command);
  Progress enqueue(const Command& command);
  Progress exec(Session& session);

  Core& relay_;
  Replication& replication_;
  OwnReplies& replies_;
  PausedWrites& paused_writes_;
};

}  // namespace quorate::redis
