#include "proxy/config/reload.h"

#include <algorithm>
#include <variant>

#include "proxy/config/schema.h"

namespace quorate::config {

namespace {

template <class Owner>
void keep_restart_keys(const Owner& running, Owner& wanted) {
  for (const Key<Owner>& key : keys_of<Owner>()) {
    if (key.traits.reload != Reload::kRestart) continue;
    std::visit([&](auto member) { field_of(wanted, member) = field_of(running, member); },
               key.member);
  }
}

}  // namespace

bool names_new_pool(const Settings& running, const PoolSettings& wanted) {
  return std::ranges::any_of(wanted.rules, [&](const RuleSettings& rule) {
    const auto pool = std::ranges::find(running.pools, rule.pool, &PoolSettings::name);
    return !rule.pool.empty() && (pool == running.pools.end() || pool->protocol != wanted.protocol);
  });
}

void adopt_promises(Settings& running, const Settings& wanted) {
  for (PoolSettings& pool : running.pools) {
    const auto now = std::ranges::find(wanted.pools, pool.name, &PoolSettings::name);
    if (now == wanted.pools.end() || now->protocol != pool.protocol) continue;
    if (now->versioned() || pool.versioned()) continue;
    pool.consistency = now->consistency;
    pool.bounded_loss = now->bounded_loss;
  }
}

Settings live_settings(const Settings& running, const Settings& wanted) {
  Settings result = wanted;
  keep_restart_keys(running, result);
  keep_restart_keys(running.log, result.log);
  keep_restart_keys(running.admin, result.admin);
  keep_restart_keys(running.cluster, result.cluster);
  result.pools.clear();
  for (const PoolSettings& old : running.pools) {
    const auto now = std::ranges::find(wanted.pools, old.name, &PoolSettings::name);
    // A removed pool, or a pool whose protocol changed, keeps all its settings until a restart.
    if (now == wanted.pools.end() || now->protocol != old.protocol) {
      result.pools.push_back(old);
      continue;
    }
    PoolSettings pool = *now;
    keep_restart_keys(old, pool);
    if (names_new_pool(running, pool)) pool.rules = old.rules;
    result.pools.push_back(std::move(pool));
  }
  return result;
}

}  // namespace quorate::config
