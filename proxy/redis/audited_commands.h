// The Redis commands that go into the audit log. The Dispatcher sends them through here.
#pragma once

#include <functional>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

inline bool concerns_audit(wire::RedisCommand id) {
  using enum wire::RedisCommand;
  return id == kFlushall || id == kFlushdb || id == kSwapdb || id == kConfigSet || id == kExec;
}

/// Calls `dispatch`, and records the command if the proxy has passed it on. A queued command is
/// recorded with its EXEC. REQUIRES: concerns_audit().
DispatchResult dispatch_with_audit(Core& relay, const Command& command,
                                   const std::function<DispatchResult()>& dispatch);

}  // namespace quorate::redis
