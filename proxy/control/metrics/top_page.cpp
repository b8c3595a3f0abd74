#include "proxy/control/metrics/top_page.h"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "proxy/control/metrics/hot_keys.h"

namespace quorate::control {

namespace {

admin::TopPoolReply::Keys top_keys(const relay::ServingPlan& plan, const std::string& pool,
                                   const Traffic& traffic) {
  const relay::PoolPlan* served = plan.pool_named(pool);
  const double all_uses = traffic.of({Traffic::Kind::kAllKeys, pool}).rate();
  admin::TopPoolReply::Keys keys;
  for (const auto* hot : traffic.top_keys(Traffic::Kind::kHotKey, pool, Top::kShownKeys)) {
    const auto& [key, counts] = *hot;
    const double share = counts.rate() < all_uses ? counts.rate() / all_uses : 1;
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
    if (pool->has_codec()) reply.counts.values = reply_of(recent.values_of(pool->name));
    add_cache_counts(*pool, recent.cache_counts_of_pool(pool->name), recent.hit_rate_of(pool->name),
                     reply.counts);
    if (!with_keys) continue;
    for (const NearCacheAdvice& one : advise_on_near_cache(plan, *pool, top.hot_keys(pool->id))) {
      reply.near_cache_advice.push_back({one.pool, one.line, one.price});
    }
  }
  for (const auto* pool : traffic.all(Traffic::Kind::kPool)) {
    if (plan.pool_named(pool->first.pool) == nullptr)
      pools.push_back(top_pool(plan, pool->first.pool, traffic, with_keys));
  }
  return pools;
}

}  // namespace quorate::control
