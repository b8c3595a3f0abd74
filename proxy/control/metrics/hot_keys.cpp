#include "proxy/control/metrics/hot_keys.h"

#include <fmt/format.h>

#include <map>

#include "consensus/cluster/changes/prefix_lists.h"
#include "proxy/config/text_of.h"
#include "proxy/config/utf8.h"

namespace quorate::control {

namespace {

constexpr size_t kMaxAdvisedKeys = 3;

/// Returns nullptr if a rule names a pool that this proxy does not serve.
const relay::PoolPlan* pool_with_key(const relay::ServingPlan& plan, const relay::PoolPlan& pool,
                                     std::string_view key) {
  const relay::PrefixPlan* rule = cluster::rule_for(pool.prefixes, key);
  if (rule == nullptr) return &pool;
  return rule->refuser ? nullptr : plan.pools[rule->target_pool].get();
}

bool may_add_to_near_cache(const relay::PoolPlan& pool, const std::string& key) {
  cluster::PoolSpec spec;
  spec.protocol = pool.protocol;
  spec.consistency = pool.consistency;
  const bool has_owner = pool.placement.explain(key).node.has_value();
  return has_owner && !cluster::kNearCacheList.refusal_for(spec) && !pool.by_slot &&
         !pool.reads_from_replicas && !pool.holds_reply_for(key) &&
         !pool.policies.is_in_near_cache_list(key) && !cluster::prefix_problem(key) &&
         config::printable(key) == key;
}

}  // namespace

std::optional<std::string> backend_of_hot_key(const relay::ServingPlan& plan,
                                              const relay::PoolPlan& pool, std::string_view key) {
  const relay::PoolPlan* holder = pool_with_key(plan, pool, key);
  if (holder == nullptr || holder->is_quorum()) return std::nullopt;
  const auto node = holder->placement.explain(key).node;
  if (!node) return std::nullopt;
  const relay::BackendPlan& backend = *plan.backends[holder->nodes[*node]];
  return backend.is_placeholder() ? std::nullopt : std::optional(backend.label);
}

std::vector<NearCacheAdvice> advise_on_near_cache(const relay::ServingPlan& plan,
                                                  const relay::PoolPlan& pool,
                                                  const std::vector<Top::HotKey>& hot_keys) {
  std::map<cluster::PoolId, std::vector<std::string>> lists;
  size_t added = 0;
  for (const Top::HotKey& hot : hot_keys) {
    const relay::PoolPlan* holder = pool_with_key(plan, pool, hot.start);
    if (!hot.suits_near_cache || !hot.is_whole || holder == nullptr ||
        !may_add_to_near_cache(*holder, hot.start) ||
        holder->policies.near_cache_prefixes.size() + added >= cluster::kMaxListedPrefixes) {
      continue;
    }
    lists.try_emplace(holder->id, holder->policies.near_cache_prefixes)
        .first->second.push_back(hot.start);
    if (++added == kMaxAdvisedKeys) break;
  }
  std::vector<NearCacheAdvice> advice;
  advice.reserve(lists.size());
  for (const auto& [id, list] : lists) {
    const relay::PoolPlan& holder = *plan.pools[id];
    advice.push_back(
        {holder.name, "near_cache_prefixes = " + config::toml_of(list),
         fmt::format("A reply for a key that begins so may then be up to {} old; list no locks.",
                     config::text_of(holder.limits.near_cache_max_staleness))});
  }
  return advice;
}

}  // namespace quorate::control
