#include "proxy/redis/prefixes/holders.h"

#include <algorithm>

#include "proxy/redis/common/errors.h"

namespace quorate::redis {

Holder holder_of(const PoolPlan& home, std::string_view key) {
  const relay::PrefixPlan* rule = cluster::rule_for(home.prefixes, key);
  if (rule == nullptr) return {.pool = home.id};
  return {.pool = rule->holder, .unserved = rule->refuser ? rule : nullptr};
}

std::vector<Holder> holders_of_start(const PoolPlan& home, std::string_view start) {
  std::vector<Holder> holders = {holder_of(home, start)};
  for (const relay::PrefixPlan& rule : home.prefixes) {
    if (!rule.prefix.starts_with(start)) continue;
    const Holder holder = holder_of(home, rule.prefix);
    if (std::ranges::find(holders, holder) == holders.end()) holders.push_back(holder);
  }
  return holders;
}

bool has_database(const Core& relay, const Session& session, cluster::PoolId pool) {
  if (link::database_of(session.database) == 0) return true;
  const PoolPlan& plan = *relay.pools[pool].plan;
  return !plan.versioned() && !plan.by_slot &&
         relay.backends.plan_of(plan.members.front()).database == 0;
}

std::optional<std::string> objection_to(const Core& relay, const Session& session, Holder holder) {
  if (holder.unserved != nullptr) return unserved_error(*holder.unserved);
  if (has_database(relay, session, holder.pool)) return std::nullopt;
  return "ERR a rule puts the key in pool '" + relay.pools[holder.pool].plan->name +
         "', which has only database 0";
}

}  // namespace quorate::redis
