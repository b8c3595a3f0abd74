#include "proxy/redis/prefixes/target_pools.h"

#include <algorithm>

#include "backends/wire/key_walk.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

cluster::PoolId pool_of_first_key(const Core& relay, const Command& command) {
  const PoolPlan& listener_pool = *relay.pools[command.session.listener_pool].plan;
  const wire::KeyWalk keys(command.spec, command.arguments);
  if (keys.empty()) return listener_pool.id;
  return target_pool_of(listener_pool, command.arguments[keys.front()]).pool;
}

std::vector<TargetPool> target_pools_of_start(const PoolPlan& listener_pool,
                                              std::string_view start) {
  std::vector<TargetPool> targets = {target_pool_of(listener_pool, start)};
  for (const relay::PrefixPlan& rule : listener_pool.prefixes) {
    if (!rule.prefix.starts_with(start)) continue;
    const TargetPool target = target_pool_of(listener_pool, rule.prefix);
    if (std::ranges::find(targets, target) == targets.end()) targets.push_back(target);
  }
  return targets;
}

bool has_database(const Core& relay, const Session& session, cluster::PoolId pool) {
  const uint16_t database = link::database_of(session.database);
  const PoolPlan& plan = *relay.pools[pool].plan;
  if (database == 0 || (plan.is_quorum() && database == plan.limits.database)) return true;
  return !plan.by_slot && !has_one_database(relay, plan);
}

std::optional<std::string> refusal_for(const Core& relay, const Session& session,
                                       TargetPool target) {
  if (target.unserved != nullptr) return unserved_error(*target.unserved);
  if (has_database(relay, session, target.pool)) return std::nullopt;
  const PoolPlan& plan = *relay.pools[target.pool].plan;
  return "ERR a rule puts the key in pool '" + plan.name + "', which has only database " +
         std::to_string(plan.is_quorum() ? plan.limits.database : 0);
}

}  // namespace quorate::redis
