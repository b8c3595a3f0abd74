#include "proxy/redis/quorum/versioned_router.h"

#include "backends/redis/quorum/replicated_command.h"
#include "backends/redis/quorum/waiting_command.h"
#include "consensus/base/text.h"

namespace quorate::redis {

using wire::CommandSpec;
using wire::RedisCommand;

Progress VersionedRouter::route(const Command& command) {
  const CommandSpec& spec = command.spec;
  PoolRuntime& pool = relay_.pools[command.session.pool];
  if (const Stop stop = versioned_transactions_.intercept(command)) return *stop;
  if (const Stop stop = versioned_scripts_.intercept(command)) return *stop;
  if (kills_script(spec.id)) return router_.route(command);
  if (waits(spec.id, command.arguments)) return versioned_blocking_.block(command);
  const ReplicationClass replication = class_of(spec);
  switch (replication) {
    case ReplicationClass::kLocal: return route_local(command);
    case ReplicationClass::kSplit: return versioned_.split(command);
    case ReplicationClass::kRead:
    case ReplicationClass::kBlind:
    case ReplicationClass::kDelta:
    case ReplicationClass::kRewrite:
    case ReplicationClass::kTransaction:
    case ReplicationClass::kState: return versioned_.submit(command);
    case ReplicationClass::kKeyspace: return versioned_.list(command);
    case ReplicationClass::kUnsupported: break;
  }
  return replies_.refuse(command.session, refusal_text(spec, replication, pool.plan->name));
}

Progress VersionedRouter::route_local(const Command& command) {
  if (command.spec.id == RedisCommand::kSelect) {
    const auto index = base::parse_integer<int32_t>(command.arguments[1]);
    if (index && *index != 0) {
      return replies_.refuse(command.session, "ERR DB index is out of range");
    }
  }
  return router_.route(command);
}

}  // namespace quorate::redis
