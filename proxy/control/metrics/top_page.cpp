#include "proxy/control/metrics/top_page.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <utility>
#include <vector>

#include "consensus/cluster/changes/prefix_lists.h"
#include "proxy/config/text_of.h"
#include "proxy/config/utf8.h"

namespace quorate::control {

namespace {

constexpr size_t kMaxAdvisedKeys = 3;
constexpr uint64_t kBytesOfLargeKey = uint64_t{10} * 1024;

/// A key is hot if it has a notable share of a pool that is in real use, or a high rate by itself.
bool is_hot(double rate, double share) { return rate >= 1000 || (rate >= 10 && share >= 0.01); }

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

/// `pool` is the pool that the clients connected to. Returns nullopt if the key has not exactly one
/// backend.
std::optional<std::string> backend_of_hot_key(const relay::ServingPlan& plan,
                                              const relay::PoolPlan& pool, std::string_view key) {
  const relay::PoolPlan* holder = pool_with_key(plan, pool, key);
  if (holder == nullptr || holder->is_quorum()) return std::nullopt;
  const auto node = holder->placement.explain(key).node;
  if (!node) return std::nullopt;
  const relay::BackendPlan& backend = *plan.backends[holder->nodes[*node]];
  return backend.is_placeholder() ? std::nullopt : std::optional(backend.label);
}

/// Returns a line for the table of each pool that has hot keys: its present entries, and the
/// hottest new keys. A new entry is a whole key, because a shorter prefix could also cover keys
/// such as locks.
std::vector<admin::TopPoolReply::Advice> advise_on_near_cache(
    const relay::ServingPlan& plan, const relay::PoolPlan& pool,
    const std::vector<Top::HotKey>& hot_keys) {
  std::map<cluster::PoolId, std::vector<std::string>> lists;
  size_t added = 0;
  for (const Top::HotKey& hot : hot_keys) {
    const relay::PoolPlan* holder = pool_with_key(plan, pool, hot.start);
    if (!hot.suits_near_cache || !is_hot(hot.rate, hot.share) || !hot.is_whole ||
        holder == nullptr || !may_add_to_near_cache(*holder, hot.start) ||
        holder->policies.near_cache_prefixes.size() + added >= cluster::kMaxListedPrefixes) {
      continue;
    }
    lists.try_emplace(holder->id, holder->policies.near_cache_prefixes)
        .first->second.push_back(hot.start);
    if (++added == kMaxAdvisedKeys) break;
  }
  std::vector<admin::TopPoolReply::Advice> advice;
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

admin::TopPoolReply::Keys top_keys(const relay::ServingPlan& plan, const std::string& pool,
                                   const Traffic& traffic) {
  const relay::PoolPlan* served = plan.pool_named(pool);
  const double all_uses = traffic.of({Traffic::Kind::kAllKeys, pool}).rate();
  admin::TopPoolReply::Keys keys;
  for (const auto* hot : traffic.top_keys(Traffic::Kind::kHotKey, pool, Top::kShownKeys)) {
    const auto& [key, counts] = *hot;
    const double share = counts.rate() < all_uses ? counts.rate() / all_uses : 1;
    if (!is_hot(counts.rate(), share)) continue;
    const auto backend = served != nullptr && !key.detail.empty()
                             ? backend_of_hot_key(plan, *served, key.detail)
                             : std::nullopt;
    keys.hot_keys.push_back({.key = key.name,
                             .rate = rounded_rate(counts.rate()),
                             .share = std::round(share * 1e4) / 1e4,
                             .backend = backend});
  }
  for (const auto* large : traffic.top_keys(Traffic::Kind::kLargeKey, pool, Top::kShownKeys)) {
    const TrafficLabel& key = large->first;
    if (key.number < kBytesOfLargeKey) continue;
    keys.large_keys.push_back({.key = key.name, .bytes = key.number, .command = key.detail});
  }
  return keys;
}

std::vector<admin::TopPoolReply::Command> top_commands(const std::string& pool,
                                                       const Traffic& traffic) {
  std::vector<std::pair<TrafficLabel, TrafficCounts>> commands;
  for (const auto* command : traffic.all(Traffic::Kind::kCommand, pool)) {
    // A command such as XREAD may block at one proxy and not at another.
    if (!commands.empty() && commands.back().first.name == command->first.name) {
      commands.back().second.add(command->second);
    } else {
      commands.emplace_back(*command);
    }
  }
  std::ranges::stable_sort(commands, std::greater(),
                           [](const auto& command) { return command.second.commands; });
  std::vector<admin::TopPoolReply::Command> replies;
  replies.reserve(commands.size());
  for (const auto& [key, counts] : commands) {
    replies.push_back(
        {key.name, std::string(link::kCommandClassNames.at(key.number)), reply_of(counts.stats())});
  }
  return replies;
}

admin::TopPoolReply top_pool(const relay::ServingPlan& plan, const std::string& pool,
                             const Traffic& traffic, bool with_keys) {
  admin::TopPoolReply reply{.name = pool,
                            .stats = reply_of(traffic.of_pool(pool)),
                            .commands = top_commands(pool, traffic)};
  const auto add_backend = [&](const std::string& name, const std::string& address) {
    reply.backends.push_back({address, reply_of(traffic.of_backend(pool, name, address))});
  };
  if (const relay::PoolPlan* served = plan.pool_named(pool)) {
    for (const auto& backend : plan.backends) {
      if (backend != nullptr && backend->pool == served->id && !backend->is_placeholder())
        add_backend(backend->name, backend->label);
    }
  } else {
    for (const auto* backend : traffic.all(Traffic::Kind::kBackend, pool))
      add_backend(backend->first.name, backend->first.detail);
  }
  if (with_keys) reply.keys = top_keys(plan, pool, traffic);
  return reply;
}

}  // namespace

std::vector<admin::TopPoolReply> top_pools(const relay::ServingPlan& plan, const Traffic& traffic,
                                           const RecentStats& recent, const Top& top,
                                           bool with_keys) {
  std::vector<admin::TopPoolReply> pools;
  for (const auto& pool : plan.pools) {
    if (pool == nullptr) continue;
    admin::TopPoolReply& reply = pools.emplace_back(top_pool(plan, pool->name, traffic, with_keys));
    reply.counts = reply_of(*pool, recent.counts_of(pool->name), recent.hit_rate_of(pool->name));
    if (with_keys)
      reply.near_cache_advice = advise_on_near_cache(plan, *pool, top.hot_keys(pool->id));
  }
  for (const auto* pool : traffic.all(Traffic::Kind::kPool)) {
    if (plan.pool_named(pool->first.pool) == nullptr)
      pools.push_back(top_pool(plan, pool->first.pool, traffic, with_keys));
  }
  return pools;
}

}  // namespace quorate::control
