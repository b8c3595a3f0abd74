#include "proxy/control/metrics/top_page.h"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "proxy/control/metrics/hot_keys.h"

namespace quorate::control {

namespace {

using TopJson = nlohmann::ordered_json;

void add_keys(const relay::ServingPlan& plan, const std::string& pool, const Traffic& traffic,
              TopJson& json) {
  const relay::PoolPlan* served = plan.pool_named(pool);
  const double all_uses = traffic.of({Traffic::Kind::kAllKeys, pool}).rate();
  json["hot_keys"] = TopJson::array();
  for (const auto* hot : traffic.top_keys(Traffic::Kind::kHotKey, pool, Top::kShownKeys)) {
    const auto& [key, counts] = *hot;
    const double share = counts.rate() < all_uses ? counts.rate() / all_uses : 1;
    const auto backend = served != nullptr && !key.detail.empty()
                             ? backend_of_hot_key(plan, *served, key.detail)
                             : std::nullopt;
    json["hot_keys"].push_back({{"key", key.name},
                                {"rate", rounded_rate(counts.rate())},
                                {"share", std::round(share * 1e4) / 1e4},
                                {"backend", backend ? TopJson(*backend) : TopJson()}});
  }
  json["large_keys"] = TopJson::array();
  for (const auto* large : traffic.top_keys(Traffic::Kind::kLargeKey, pool, Top::kShownKeys)) {
    const TrafficKey& key = large->first;
    json["large_keys"].push_back(
        {{"key", key.name}, {"bytes", key.number}, {"command", key.detail}});
  }
}

TopJson top_commands_json(const std::string& pool, const Traffic& traffic) {
  std::vector<std::pair<TrafficKey, TrafficCounts>> commands;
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
  TopJson json = TopJson::array();
  for (const auto& [key, counts] : commands) {
    json.push_back({{"name", key.name},
                    {"class", link::kCommandClassNames.at(key.number)},
                    {"stats", json_of(counts.stats())}});
  }
  return json;
}

TopJson top_pool_json(const relay::ServingPlan& plan, const std::string& pool,
                      const Traffic& traffic, bool with_keys) {
  TopJson json = {{"name", pool},
                  {"stats", json_of(traffic.of_pool(pool))},
                  {"backends", TopJson::array()},
                  {"commands", top_commands_json(pool, traffic)}};
  const auto add_backend = [&](const std::string& name, const std::string& address) {
    json["backends"].push_back(
        {{"address", address}, {"stats", json_of(traffic.of_backend(pool, name, address))}});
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
  if (with_keys) add_keys(plan, pool, traffic, json);
  return json;
}

}  // namespace

TopJson top_pools_json(const relay::ServingPlan& plan, const Traffic& traffic,
                       const RecentStats& recent, const Top& top, bool with_keys) {
  TopJson pools = TopJson::array();
  for (const auto& pool : plan.pools) {
    if (pool == nullptr) continue;
    TopJson& json = pools.emplace_back(top_pool_json(plan, pool->name, traffic, with_keys));
    if (pool->has_codec()) json["values"] = json_of(recent.values_of(pool->name));
    add_cache_counts(*pool, recent.cache_counts_of_pool(pool->name), recent.hit_rate_of(pool->name),
                     json);
    if (!with_keys) continue;
    for (const NearCacheAdvice& one : advise_on_near_cache(plan, *pool, top.hot_keys(pool->id))) {
      json["near_cache_advice"].push_back(
          {{"pool", one.pool}, {"line", one.line}, {"price", one.price}});
    }
  }
  for (const auto* pool : traffic.all(Traffic::Kind::kPool)) {
    if (plan.pool_named(pool->first.pool) == nullptr)
      pools.push_back(top_pool_json(plan, pool->first.pool, traffic, with_keys));
  }
  return pools;
}

}  // namespace quorate::control
