// TargetPool: the pools that have the keys of a client, by the rules of the client's own pool.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

/// The pool that has a key.
struct TargetPool {
  cluster::PoolId pool{};
  const relay::PrefixPlan* unserved = nullptr;  ///< the key's rule, if this proxy lacks that pool

  bool operator==(const TargetPool&) const = default;
};

/// Inline, because the near cache's library is linked below this folder's.
inline TargetPool target_pool_of(const PoolPlan& listener_pool, std::string_view key) {
  const relay::PrefixPlan* rule = cluster::rule_for(listener_pool.prefixes, key);
  if (rule == nullptr) return {.pool = listener_pool.id};
  return {.pool = rule->target_pool, .unserved = rule->refuser ? rule : nullptr};
}

/// Returns the pool that has the command's first key, or else the client's own pool.
cluster::PoolId pool_of_first_key(const Core& relay, const Command& command);

/// Returns the pools of all keys that begin with `start`, each once, in the order of the rules.
std::vector<TargetPool> target_pools_of_start(const PoolPlan& listener_pool,
                                              std::string_view start);

/// Returns false if the pool lacks the database that the session has selected.
bool has_database(const Core& relay, const Session& session, cluster::PoolId pool);

/// Returns the client's error, without the leading "-", if the session cannot use the pool.
std::optional<std::string> refusal_for(const Core& relay, const Session& session,
                                       TargetPool target);

}  // namespace quorate::redis
