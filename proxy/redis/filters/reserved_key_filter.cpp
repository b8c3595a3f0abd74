#include "proxy/redis/filters/reserved_key_filter.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "backends/wire/key_walk.h"
#include "proxy/redis/common/hidden_keys.h"
#include "proxy/relay/shared/reserved_keys.h"

namespace quorate::redis {

namespace {

/// Returns true if one of the command's keys begins with `prefix`.
bool names_key_with(const Command& command, std::string_view prefix) {
  // For many keys, one search of the frame is far cheaper than a walk.
  constexpr size_t kManyArguments = 8;
  if (command.arguments.size() > kManyArguments && command.raw.starts_with('*') &&
      !command.raw.contains(prefix)) {
    return false;
  }
  const auto has_prefix = [prefix](std::string_view key) { return key.starts_with(prefix); };
  const wire::KeyWalk keys(command.spec, command.arguments);
  if (keys.error() == wire::KeyError::kAskServer) {
    return std::ranges::any_of(command.arguments, has_prefix);
  }
  for (const wire::KeyPosition key : keys) {
    if (has_prefix(command.arguments[key.index])) return true;
  }
  return false;
}

}  // namespace

bool ReservedKeyFilter::is_needed(const PoolPlan& pool) const {
  return !pool.is_quorum() && relay::has_reserved_keys(pool);
}

DispatchResult ReservedKeyFilter::run(const Command& command, const Next& next) {
  Session& session = command.session;
  // Dispatcher has checked a canary's key, and a quorum pool has its own check.
  if (session.is_canary || session.is_quorum()) return next(command);
  const PoolPlan& pool = *relay_.pools[session.pool].plan;
  for (const relay::ReservedKey& row : relay::kReservedKeys) {
    if (row.refuses_in(pool) && names_key_with(command, row.refused_prefix)) {
      return replies_.refuse_and_abort(session, row.error);
    }
  }
  if (pool.is_clustered && pool.shards.empty() &&
      names_key_with(command, cluster::kReservedKeyPrefix)) {
    return replies_.refuse_and_abort(session, relay::kReservedInCluster);
  }
  if (command.spec.id == wire::RedisCommand::kPublish && pool.is_ack_channel(command.arguments[1]))
    return replies_.refuse_and_abort(session, kReservedChannel);
  std::string script;
  if (!append_hiding_script(relay_, command, command.arguments, script)) return next(command);
  return next({session, command.spec, command.arguments, script});
}

}  // namespace quorate::redis
