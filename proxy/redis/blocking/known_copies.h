// The reply to WAIT and WAITAOF where no server is asked. A quorum pool acknowledges a write only
// when a majority has it, so the proxy knows a lower bound of the copies. One copy stands for the
// primary. Called by QuorumRouter, ExecReplies and PrefixRouter.
#pragma once

#include <string>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

/// WAITAOF in a quorum pool, whose servers need not know it. Filters and ACLs take it for WAIT.
inline constexpr wire::CommandSpec kWaitaofSpec{
    .name = "waitaof", .arity = 4, .id = wire::RedisCommand::kWait};

/// The servers that certainly have all writes of a client.
struct KnownCopies {
  int64_t count = 0;
  bool are_synced = false;
};

/// Clears Session::has_uncounted_write. REQUIRES: `pool` is a quorum pool, and the session's
/// writes have their replies.
KnownCopies take_known_copies(Session& session, const PoolPlan& pool);

/// Returns the encoded reply, which may be an error. REQUIRES: the call has the right arity.
std::string reply_to_wait(Arguments arguments, KnownCopies copies);

}  // namespace quorate::redis
