// DataFamilies: the families of the commands that backends execute at once, and of scripts.
#pragma once

#include "proxy/redis/data/broadcasts.h"
#include "proxy/redis/data/keyed_commands.h"
#include "proxy/redis/data/learned_commands.h"
#include "proxy/redis/data/paused_writes.h"
#include "proxy/redis/data/replica_reads.h"
#include "proxy/redis/data/scans.h"
#include "proxy/redis/data/scripts.h"
#include "proxy/redis/data/split_commands.h"
#include "proxy/redis/filters/script_key_filter.h"
#include "proxy/redis/migration/rerouter.h"
#include "proxy/redis/parts/shared_parts.h"

namespace quorate::redis {

struct DataFamilies {
  DataFamilies(Core& core, SharedParts& parts) : relay(core), shared(parts) {}

  /// Drops the answers that the session's command has waited for (common/per_command.h).
  [[gnu::always_inline]] void end_command(const Session& session) {
    scripts.end_command(session);
    paused_writes.end_command(session);
    learned.end_command(session);
    keyed.end_command(session);
  }

  Core& relay;
  SharedParts& shared;

  Scripts scripts{
      relay, shared.failed, shared.replies, shared.forwarder, shared.script_gate, shared.workload};
  ScriptKeyFilter script_key_filter{{relay, shared.script_calls, shared.replies, scripts}};
  PausedWrites paused_writes{relay, shared.failed};
  LearnedCommands learned{relay, shared.replies};
  KeyedCommands keyed{relay, shared.failed, shared.replies, shared.forwarder, scripts};
  ReplicaReads replica_reads{relay, shared.replies, shared.forwarder};
  SplitCommands split{relay, shared.invalidations, shared.databases, shared.forwarder};
  Broadcasts broadcasts{relay, shared.replies, shared.databases, scripts};
  Scans scans{relay, shared.replies, shared.databases, shared.forwarder};
  Rerouter rerouter{relay, learned, script_key_filter};
};

}  // namespace quorate::redis
