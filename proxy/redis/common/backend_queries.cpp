#include "proxy/redis/common/backend_queries.h"

#include <chrono>

#include "backends/wire/key_walk.h"

namespace quorate::redis {

namespace {

// The version that clients see until a backend has reported its own version.
constexpr std::string_view kVersionUntilKnown = "7.0.15";

}  // namespace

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

std::string_view server_version(Core& relay, const Session& session) {
  for (const cluster::BackendId member : relay.pools[session.pool].plan->members) {
    const link::Backend* backend = relay.backends.find(member);
    if (backend != nullptr && !backend->server_version.empty()) return backend->server_version;
  }
  return kVersionUntilKnown;
}

}  // namespace quorate::redis
