#include "proxy/redis/prefixes/target_pools.h"

#include <algorithm>

#include "backends/wire/key_walk.h"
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
  if (link::database_of(session.database) == 0) return true;
  const PoolPlan& plan = *relay.pools[pool].plan;
  return !plan.is_quorum() && !plan.by_slot &&
         relay.backends.plan_of(plan.nodes.front()).database == 0;
}

std::optional<std::string> refusal_for(const Core& relay, const Session& session,
                                       TargetPool target) {
  if (target.unserved != nullptr) return unserved_error(*target.unserved);
  if (has_database(relay, session, target.pool)) return std::nullopt;
  return "ERR a rule puts the key in pool '" + relay.pools[target.pool].plan->name +
         "', which has only database 0";
}

}  // namespace quorate::redis
