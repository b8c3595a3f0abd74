#include "proxy/control/metrics/top_page.h"

#include <cmath>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "proxy/control/metrics/hot_keys.h"

namespace quorate::control {

namespace {

using TopJson = nlohmann::ordered_json;

void add_keys(const relay::ServingPlan& plan, const relay::PoolPlan& pool, const Top& top,
              TopJson& json) {
  json["hot_keys"] = TopJson::array();
  const std::vector<Top::HotKey> hot_keys = top.hot_keys(pool.id);
  for (const Top::HotKey& hot : hot_keys) {
    const auto backend = backend_of_hot_key(plan, pool, hot);
    json["hot_keys"].push_back({{"key", hot.key},
                                {"rate", rounded_rate(hot.rate)},
                                {"share", std::round(hot.share * 1e4) / 1e4},
                                {"backend", backend ? TopJson(*backend) : TopJson()}});
  }
  for (const NearCacheAdvice& one : advise_on_near_cache(plan, pool, hot_keys)) {
    json["near_cache_advice"].push_back(
        {{"pool", one.pool}, {"line", one.line}, {"price", one.price}});
  }
  json["large_keys"] = TopJson::array();
  for (const Top::LargeKey& large : top.large_keys(pool.id)) {
    json["large_keys"].push_back(
        {{"key", large.key}, {"bytes", large.bytes}, {"command", large.command}});
  }
}

}  // namespace

std::string top_json(const relay::ServingPlan& plan, const RecentStats& recent, const Top& top,
                     bool with_keys) {
  TopJson pools = TopJson::array();
  for (const auto& pool : plan.pools) {
    if (pool == nullptr) continue;
    TopJson json = {{"name", pool->name},
                    {"stats", json_of(recent.of_pool(pool->name))},
                    {"backends", TopJson::array()},
                    {"commands", TopJson::array()}};
    for (const auto& backend : plan.backends) {
      if (backend == nullptr || backend->pool != pool->id || backend->is_placeholder()) continue;
      json["backends"].push_back(
          {{"address", backend->label}, {"stats", json_of(recent.of_backend(*backend))}});
    }
    for (const Top::Command& command : top.commands(pool->id)) {
      json["commands"].push_back(
          {{"name", command.name},
           {"class", link::kCommandClassNames[static_cast<size_t>(command.command_class)]},
           {"stats", json_of(command.stats)}});
    }
    if (pool->has_codec()) json["values"] = json_of(recent.values_of(pool->name));
    add_cache_counts(*pool, recent.cache_counts_of_pool(pool->name), recent.hit_rate_of(pool->name),
                     json);
    if (with_keys) add_keys(plan, *pool, top, json);
    pools.push_back(std::move(json));
  }
  const TopJson json = {{"keys_shown", with_keys}, {"pools", std::move(pools)}};
  return json.dump(-1, ' ', false, TopJson::error_handler_t::replace) + "\n";
}

}  // namespace quorate::control
