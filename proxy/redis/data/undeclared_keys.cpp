#include "proxy/redis/data/undeclared_keys.h"

#include <algorithm>

#include "consensus/base/text.h"

namespace quorate::redis {

void UndeclaredKeys::count(const Command& command) {
  const wire::RedisCommand id = command.spec.id;
  const bool has_text = has_trait(id, wire::CommandTrait::kRunsScript);
  if (!has_text && id != wire::RedisCommand::kFcall && id != wire::RedisCommand::kFcallRo) return;
  PoolRuntime& pool = relay_.pools[command.session.pool];
  const Arguments words = command.arguments.subspan(3);
  const auto key_count = base::parse_integer<size_t>(command.arguments[2]);
  if (!pool.plan->hides_sharding() || !key_count || *key_count > words.size()) return;
  const Arguments declared = words.first(*key_count);
  const ring::Placement& placement = pool.plan->placement;
  if (declared.empty() && !placement.default_node()) ++pool.counters.scripts_without_keys;
  const auto is_undeclared = [&](const ScriptKey& key) {
    if (!key.spell(declared, words.subspan(*key_count), key_)) return false;
    const size_t star = key.is_pattern ? key_.find('*') : std::string::npos;
    if (key.is_pattern && key.is_whole && star == std::string::npos) return false;  // "nosort", "#"
    if (declared.empty() || !placement.spec().is_sharded(declared.front()))
      return placement.spec().is_sharded(key_);
    if (star != std::string::npos) {
      return !placement.keeps_with(std::string_view(key_).substr(0, star), declared.front());
    }
    if (placement.keeps_with(key_, declared.front())) return false;
    if (key.is_whole) return std::ranges::find(declared, key_) == declared.end();
    // The unknown rest of the key may hold the hash tag, if the declared key has one.
    return !placement.keeps_with(declared.front(), declared.front());
  };
  const ScriptFacts* script = workload_.script_of(command);
  if (script != nullptr && std::ranges::any_of(script->keys, is_undeclared)) {
    ++pool.counters.scripts_with_undeclared_keys;
  }
}

}  // namespace quorate::redis
