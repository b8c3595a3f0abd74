#include "proxy/control/plan/trusted_rules.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

namespace quorate::control {

namespace {

/// Returns "" if the rules leave the key in their own pool.
std::string_view pool_by_rules(const auto& rules, std::string_view key) {
  const auto* rule = cluster::rule_for(rules, key);
  return rule != nullptr ? rule->pool : std::string_view();
}

}  // namespace

void TrustedRules::enforce(const config::Settings& settings,
                           std::span<relay::PoolPlan* const> pools) {
  auto before = std::exchange(routes_, {});
  for (size_t i = 0; i < pools.size(); ++i) {
    relay::PoolPlan& pool = *pools[i];
    if (!pool.routes_keys) continue;
    const auto& of_file = settings.pools[i].rules;
    const std::vector<Route>& old = before[pool.name];
    std::set<std::string> prefixes;
    for (const auto& rule : of_file) prefixes.insert(rule.prefix);
    for (const auto& rule : pool.prefixes) prefixes.insert(rule.prefix);
    for (const Route& route : old) prefixes.insert(route.prefix);
    std::vector<Route>& routes = routes_[pool.name];
    for (const std::string& prefix : prefixes) {  // a prefix comes before those that it covers
      const std::string_view name = pool_by_rules(pool.prefixes, prefix);
      const bool is_trusted =
          name == pool_by_rules(of_file, prefix) || name == pool_by_rules(old, prefix);
      const std::string_view trusted = is_trusted ? name : std::string_view();
      if (trusted != pool_by_rules(routes, prefix))
        routes.push_back({prefix, std::string(trusted)});
      const auto target = std::ranges::find(pools, name, &relay::PoolPlan::name);
      pool.routed_prefixes.push_back(
          {prefix, !is_trusted && target != pools.end() &&
                       (*target)->policies.of_any_key(prefix).encrypt.has_value()});
    }
    if (std::ranges::none_of(pool.routed_prefixes, &relay::RoutedPrefix::is_untrusted))
      pool.routed_prefixes.clear();
  }
}

}  // namespace quorate::control
