#include "proxy/redis/common/backend_queries.h"

#include <chrono>

#include "backends/wire/key_walk.h"

namespace quorate::redis {

link::Backend* backend_of_keys(Core& relay, const Command& command, bool& crosses) {
  const Arguments arguments = command.arguments;
  PoolRuntime& pool = relay.pools[command.session.pool];
  const wire::KeyWalk keys(command.spec, arguments);
  crosses = false;
  if (keys.empty()) return nullptr;
  const auto group_of = [&](std::string_view key) {
    return pool.plan->group_of(key, relay.backends.for_key(pool, key).number());
  };
  const uint32_t group = group_of(arguments[keys.front()]);
  for (const auto key : keys) {
    crosses = crosses || group_of(arguments[key.index]) != group;
  }
  return &relay.backends.for_key(pool, arguments[keys.front()]);
}

link::Backend& first_backend(Core& relay, PoolRuntime& pool) {
  for (const cluster::BackendId member : pool.plan->members) {
    if (relay.backends[member].available()) return relay.backends[member];
  }
  return relay.backends[pool.plan->members.front()];
}

bool seems_busy(Core& relay, const Session& session, link::Backend& backend) {
  constexpr base::Duration kAtWork = std::chrono::milliseconds(50);
  if (!backend.available()) return false;
  const auto& ahead = backend.main_link(session.flavor, session.id.place).pendings();
  return !ahead.empty() && ahead.front().arrival + kAtWork <= relay.turn.now();
}

}  // namespace quorate::redis
