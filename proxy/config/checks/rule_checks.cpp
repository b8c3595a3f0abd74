// The cross-checks of [[pool.NAME.rule]], which may involve two pools.
#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/acl.h"
#include "proxy/config/checks/table_checks.h"
#include "proxy/config/parser/nearest.h"
#include "proxy/config/text_of.h"
#include "proxy/config/tls_profiles.h"

namespace quorate::config {
namespace {

void check_consistency_of_rule(const PoolSettings& pool, const RuleSettings& rule,
                               const TableFindings& table) {
  if (pool.protocol == Protocol::kMemcached) {
    table.error("consistency",
                "consistency: the replies of a memcached pool never wait, so its rules can only "
                "name a \"pool\"");
  } else if (!has_shard_replicas(rule.consistency)) {
    table.error("consistency", "consistency: a rule takes \"async\" or \"all\"; for " +
                                   toml_of(rule.consistency) +
                                   ", name another pool with pool = \"NAME\"");
  } else if (!has_shard_replicas(pool.consistency)) {
    table.error("consistency",
                "consistency: needs replicas, so the pool must be \"async\" or \"all\"; it is " +
                    toml_of(pool.consistency));
  }
}

/// Returns the rights of a client that shows neither a password nor a certificate, or nullopt if
/// the pool refuses such a client.
std::optional<wire::AclUser> anonymous_user(const Settings& settings, const PoolSettings& pool) {
  const auto needs_certificate = [&settings](const Address& address) {
    return requires_certificate(settings, address.tls);
  };
  if (!pool.listen.empty() && std::ranges::all_of(pool.listen, needs_certificate)) {
    return std::nullopt;
  }
  wire::AclUser unrestricted{.keys = {{"*", true, true}}};
  unrestricted.commands.set();
  const bool is_redis = pool.protocol == Protocol::kRedis;
  const auto users = wire::parse_acl_users(pool.users);
  if (const wire::AclUser* named = users.ok() ? users.value()->find("default") : nullptr) {
    if (!named->enabled || !named->needs_no_password) return std::nullopt;
    return is_redis ? *named : unrestricted;
  }
  const bool is_closed = is_redis ? !pool.password.empty() : !pool.users.empty();
  return is_closed ? std::nullopt : std::optional(unrestricted);
}

/// Returns true if `user` may read, or write, a key that begins with `prefix`. A pattern is judged
/// by its text before the first wildcard.
bool may_reach(const std::optional<wire::AclUser>& user, std::string_view prefix, bool writes) {
  const auto fits = [&](const wire::AclUser::KeyPattern& one) {
    const std::string start = one.pattern.substr(0, one.pattern.find_first_of("*?[\\"));
    const bool overlaps =
        start.starts_with(prefix) || (start != one.pattern && prefix.starts_with(start));
    return overlaps && (writes ? one.write : one.read);
  };
  const auto is_permitted = [&](const wire::CommandSpec& spec) {
    return spec.flags.has(writes ? wire::CommandFlag::kWrite : wire::CommandFlag::kReadonly) &&
           user->allows(spec);
  };
  return user && std::ranges::any_of(user->keys, fits) &&
         std::ranges::any_of(wire::redis_command_table(), is_permitted);
}

bool opens_closed_pool(const Settings& settings, const PoolSettings& pool,
                       const PoolSettings& target, std::string_view prefix) {
  const auto here = anonymous_user(settings, pool);
  const auto there = anonymous_user(settings, target);
  return std::ranges::any_of(std::array{false, true}, [&](bool writes) {
    return may_reach(here, prefix, writes) && !may_reach(there, prefix, writes);
  });
}

void check_target_of_rule(const Settings& settings, const PoolSettings& pool,
                          const RuleSettings& rule, const TableFindings& table) {
  const PoolSettings* target = settings.find_pool(rule.pool);
  const bool is_secret = rule.secrets.contains("pool");
  const std::string name = is_secret ? "(secret)" : toml_string(rule.pool);
  if (target == nullptr) {
    std::vector<std::string_view> others;
    for (const PoolSettings& other : settings.pools) {
      if (&other != &pool) others.push_back(other.name);
    }
    const std::string_view near = is_secret ? std::string_view() : nearest(rule.pool, others);
    table.error("pool", "pool: there is no pool " + name +
                            (near.empty() ? "" : "; did you mean " + toml_string(near) + "?"));
  } else if (target == &pool) {
    table.error("pool", "pool: a rule cannot name its own pool");
  } else if (target->protocol != pool.protocol) {
    table.error("pool", "pool: " + name + " is a " + text_of(target->protocol) +
                            " pool; this pool is " + text_of(pool.protocol));
  } else if (std::ranges::any_of(target->rules,
                                 [](const auto& one) { return !one.pool.empty(); })) {
    table.error("pool", "pool: " + name +
                            " has a rule that names a pool, too; a key is passed on only once");
  } else if (opens_closed_pool(settings, pool, *target, rule.prefix)) {
    table.warning("pool",
                  "pool: a client of this pool needs no login, and reaches these keys past "
                  "the password, users and certificates of " +
                      name + "; give this pool a password or users, too");
  }
}

void check_prefix_is_new(const PoolSettings& pool, size_t index, const TableFindings& table) {
  const auto first = std::ranges::find(pool.rules, pool.rules[index].prefix, &RuleSettings::prefix);
  const auto earlier = static_cast<size_t>(first - pool.rules.begin());
  if (earlier == index || !table.rule(index).are_valid({"prefix"})) return;
  table.rule(index).error("prefix", "prefix: the rule on line " +
                                        std::to_string(table.rule(earlier).line()) +
                                        " has this prefix, too");
}

bool is_named_by_rule(const Settings& settings, const PoolSettings& pool) {
  return std::ranges::any_of(settings.pools, [&](const PoolSettings& other) {
    return std::ranges::contains(other.rules, pool.name, &RuleSettings::pool);
  });
}

}  // namespace

void check_rules(const Settings& settings, Scope scope, const PoolSettings& pool,
                 const TableFindings& table) {
  if (scope == Scope::kProxy && !table.is_set("listen") && !is_named_by_rule(settings, pool)) {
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
    if (!rule.are_valid({"consistency", "pool"}) || !table.are_valid({"protocol", "consistency"}))
      continue;
    if (rule.is_set("consistency") && rule.is_set("pool")) {
      rule.error("consistency",
                 "consistency: a rule that names a \"pool\" gets the consistency of that pool");
    } else if (rule.is_set("consistency")) {
      check_consistency_of_rule(pool, pool.rules[i], rule);
    } else if (rule.is_set("pool")) {
      if (scope == Scope::kProxy || settings.find_pool(pool.rules[i].pool) != nullptr) {
        check_target_of_rule(settings, pool, pool.rules[i], rule);
      }
    } else {
      rule.error("pool", R"(this rule has neither "consistency" nor "pool")");
    }
  }
}

}  // namespace quorate::config
