#include "proxy/redis/quorum/quorum_router.h"

#include "backends/redis/quorum/command_class.h"
#include "backends/redis/quorum/waiting_command.h"
#include "proxy/redis/blocking/known_copies.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

using wire::CommandSpec;

namespace {

/// MULTI and its like must keep their effect on the connection, also if the pool serves nothing.
bool works_without_servers(wire::RedisCommand id) {
  using enum wire::RedisCommand;
  return wire::traits_of(id).route.to == wire::RouteClass::kLocal || id == kMulti || id == kExec ||
         id == kDiscard || id == kUnwatch;
}

}  // namespace

DispatchResult QuorumRouter::route(const Command& command) {
  const CommandSpec& spec = command.spec;
  PoolRuntime& pool = relay_.pools[command.session.pool];
  if (pool.plan->needs_newer_servers && !works_without_servers(spec.id)) [[unlikely]]
    return replies_.refuse_and_abort(command.session, "ERR " + std::string(kServersTooOld));
  if (const Stop stop = quorum_transactions_.intercept(command)) return *stop;
  if (const Stop stop = quorum_scripts_.intercept(command)) return *stop;
  if (kills_script(spec.id)) return router_.route(command);
  if (waits(spec.id, command.arguments)) return blocking_.block(command);
  if (spec.id == wire::RedisCommand::kWait) {
    Session& session = command.session;
    if (session.slots.in_flight() != 0) return Wait::kAnswered;
    return replies_.send(session,
                         reply_to_wait(command.arguments, take_known_copies(session, *pool.plan)));
  }
  const QuorumClass quorum_class = class_of(spec);
  switch (quorum_class) {
    case QuorumClass::kLocal: return router_.route(command);
    case QuorumClass::kSplit: return quorum_commands_.split(command);
    case QuorumClass::kRead:
    case QuorumClass::kBlind:
    case QuorumClass::kDelta:
    case QuorumClass::kRewrite:
    case QuorumClass::kTransaction:
    case QuorumClass::kState: return quorum_commands_.submit(command);
    case QuorumClass::kKeyspace: return quorum_commands_.list(command);
    case QuorumClass::kUnsupported: break;
  }
  return replies_.refuse(command.session, refusal_text(spec, quorum_class, pool.plan->name));
}

}  // namespace quorate::redis
