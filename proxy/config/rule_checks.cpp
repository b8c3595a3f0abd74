#include "proxy/config/rule_checks.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/config/nearest.h"
#include "proxy/config/text_of.h"

namespace quorate::config {
namespace {

void check_promise_of_rule(const PoolSettings& pool, const RuleSettings& rule,
                           const TableFindings& table) {
  if (pool.protocol == Protocol::kMemcached) {
    table.error("consistency",
                "consistency: the replies of a memcached pool never wait, so its rules can only "
                "name a \"pool\"");
  } else if (!has_followers(rule.consistency)) {
    table.error("consistency", "consistency: a rule takes \"async\" or \"all\"; for " +
                                   toml_of(rule.consistency) +
                                   ", name another pool with pool = \"NAME\"");
  } else if (!has_followers(pool.consistency)) {
    table.error("consistency",
                "consistency: needs followers, so the pool must be \"async\" or \"all\"; it is " +
                    toml_of(pool.consistency));
  }
}

void check_target_of_rule(const Settings& settings, const PoolSettings& pool,
                          const RuleSettings& rule, const TableFindings& table) {
  const auto target = std::ranges::find(settings.pools, rule.pool, &PoolSettings::name);
  const bool is_secret = rule.secrets.contains("pool");
  const std::string name = is_secret ? "(secret)" : toml_string(rule.pool);
  if (target == settings.pools.end()) {
    std::vector<std::string_view> others;
    for (const PoolSettings& other : settings.pools) {
      if (&other != &pool) others.push_back(other.name);
    }
    const std::string_view near = is_secret ? std::string_view() : nearest(rule.pool, others);
    table.error("pool", "pool: there is no pool " + name +
                            (near.empty() ? "" : "; did you mean " + toml_string(near) + "?"));
  } else if (&*target == &pool) {
    table.error("pool", "pool: a rule cannot name its own pool");
  } else if (target->protocol != pool.protocol) {
    table.error("pool", "pool: " + name + " is a " + text_of(target->protocol) +
                            " pool; this pool is " + text_of(pool.protocol));
  } else if (std::ranges::any_of(target->rules,
                                 [](const auto& one) { return !one.pool.empty(); })) {
    table.error("pool", "pool: " + name +
                            " has a rule that names a pool, too; a key is passed on only once");
  }
}

void check_prefix_is_new(const PoolSettings& pool, size_t index, const TableFindings& table) {
  const auto first = std::ranges::find(pool.rules, pool.rules[index].prefix, &RuleSettings::prefix);
  const auto earlier = static_cast<size_t>(first - pool.rules.begin());
  if (earlier == index || !table.rule(index).sound({"prefix"})) return;
  table.rule(index).error("prefix", "prefix: the rule on line " +
                                        std::to_string(table.rule(earlier).line()) +
                                        " has this prefix, too");
}

bool is_named_by_rule(const Settings& settings, const PoolSettings& pool) {
  return std::ranges::any_of(settings.pools, [&](const PoolSettings& other) {
    return std::ranges::count(other.rules, pool.name, &RuleSettings::pool) != 0;
  });
}

}  // namespace

void check_rules(const Settings& settings, const PoolSettings& pool, const TableFindings& table) {
  if (!table.is_set("listen") && !is_named_by_rule(settings, pool)) {
    table.error("listen", "[" + table.path() + "] has no \"listen\"");
  }
  if (pool.rules.size() > cluster::kMaxPrefixRules) {
    return table.rule(cluster::kMaxPrefixRules)
        .error("prefix",
               "more than " + std::to_string(cluster::kMaxPrefixRules) + " rules in one pool");
  }
  for (size_t i = 0; i < pool.rules.size(); ++i) {
    check_prefix_is_new(pool, i, table);
    const TableFindings rule = table.rule(i);
    if (!rule.sound({"consistency", "pool"}) || !table.sound({"protocol", "consistency"})) continue;
    if (rule.is_set("consistency") && rule.is_set("pool")) {
      rule.error("consistency",
                 "consistency: a rule that names a \"pool\" gets the consistency of that pool");
    } else if (rule.is_set("consistency")) {
      check_promise_of_rule(pool, pool.rules[i], rule);
    } else if (rule.is_set("pool")) {
      check_target_of_rule(settings, pool, pool.rules[i], rule);
    } else {
      rule.error("pool", R"(this rule has neither "consistency" nor "pool")");
    }
  }
}

}  // namespace quorate::config
