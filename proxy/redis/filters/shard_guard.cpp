#include "proxy/redis/filters/shard_guard.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "backends/redis/costly_commands.h"
#include "backends/wire/key_walk.h"
#include "consensus/base/text.h"
#include "consensus/cluster/prefix_rule.h"
#include "proxy/redis/common/backend_queries.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

/// Returns true if CONFIG SET names a setting on which the replication of a shard depends.
bool sets_replication(Arguments arguments) {
  constexpr auto kBeginnings = std::to_array<std::string_view>(
      {"master", "primary", "repl", "slave", "min-replicas", "min-slaves", "dual-channel",
       "client-output-buffer-limit", "port", "bind", "protected-mode", cluster::kClaimSetting});
  for (size_t i = 2; i < arguments.size(); i += 2) {
    const std::string name = base::lower(arguments[i]);
    if (std::ranges::any_of(kBeginnings, [&](auto one) { return name.starts_with(one); }))
      return true;
  }
  return false;
}

bool debugs_replication(Arguments arguments) {
  constexpr auto kWords = std::to_array<std::string_view>(
      {"change-repl-id", "replicate", "loadaof", "restart", "crash-and-recover"});
  if (arguments.size() < 2) return false;
  const std::string word = base::lower(arguments[1]);
  // With its options, RELOAD can load an older file.
  return std::ranges::contains(kWords, word) || (word == "reload" && arguments.size() > 2) ||
         std::ranges::any_of(arguments, [](std::string_view one) {
           return one.starts_with(cluster::kReservedKeyPrefix);
         });
}

/// Returns the error, without its "-", if the command could break a shard.
std::optional<std::string_view> harm_to_shard(const PoolPlan& pool, const Command& command) {
  constexpr std::string_view kOfCluster =
      "ERR the cluster manages the replication of this pool: see 'quorate backend'";
  const bool is_operator = command.session.user != nullptr;  // other clients get -NOPERM
  switch (command.spec.id) {
    case RedisCommand::kPublish:
      if (pool.has_shard_replicas() && has_long_channel(command.spec.id, command.arguments))
        return kChannelTooLong;
      break;
    case RedisCommand::kSwapdb: return "ERR SWAPDB is not possible in a pool with shards";
    case RedisCommand::kReplicaof:
    case RedisCommand::kSlaveof:
    case RedisCommand::kFailover:
      if (is_operator) return kOfCluster;
      break;
    case RedisCommand::kConfigSet:
      if (is_operator && sets_replication(command.arguments)) return kOfCluster;
      break;
    case RedisCommand::kDebug:
      if (is_operator && debugs_replication(command.arguments)) return kOfCluster;
      break;
    default: break;
  }
  return std::nullopt;
}

}  // namespace

DispatchResult ShardGuard::run(const Command& command, const Next& next) {
  const PoolPlan& pool = *relay_.pools[command.session.pool].plan;
  const auto error = is_needed(pool) ? harm_to_shard(pool, command) : std::nullopt;
  if (error) return replies_.refuse_and_abort(command.session, *error);
  if (relay_.primaries.any_lacks_copies()) [[unlikely]] {
    if (const Stop stop = check_copies(command)) return *stop;
  }
  return next(command);
}

Stop ShardGuard::check_copies(const Command& command) {
  Session& session = command.session;
  PoolRuntime& pool = relay_.pools[session.pool];
  // A transaction is checked at its EXEC.
  if (!pool.plan->may_hold_replies() || in_multi(session) ||
      !needs_copies(*pool.plan, command.spec, command.arguments)) {
    return std::nullopt;
  }
  const wire::KeyWalk keys(command.spec, command.arguments);
  for (const wire::KeyPosition key : keys) {
    const link::Backend& primary = relay_.backends.for_key(pool, command.arguments[key.index]);
    if (const Stop stop = replies_.check_copies(session, primary)) return stop;
  }
  if (!keys.empty()) return std::nullopt;
  for (const cluster::BackendId primary : pool.plan->holders) {
    if (const Stop stop = replies_.check_copies(session, relay_.backends[primary])) return stop;
  }
  return std::nullopt;
}

}  // namespace quorate::redis
