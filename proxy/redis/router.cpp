#include "proxy/redis/router.h"

#include <string>

#include "backends/wire/route_class.h"
#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/common/backend_queries.h"

namespace quorate::redis {

using session::TopicKind;
using wire::CommandFlag;
using wire::CommandSpec;
using wire::RedisCommand;
using wire::RouteClass;

DispatchResult Router::route(const Command& command) {
  Session& session = command.session;
  const CommandSpec& spec = command.spec;
  PoolRuntime& pool = relay_.pools[session.pool];
  const wire::Route route = wire::route_of(spec, command.arguments);
  switch (route.to) {
    case RouteClass::kByKey: return keyed_.send(command);
    case RouteClass::kByChannel: return pubsub_.publish(command);
    case RouteClass::kSplitGet:
    case RouteClass::kSplitCount: return split_.send(command, route, 1);
    case RouteClass::kSplitSet:
      if (command.arguments.size() % 2 == 0) return replies_.refuse_arity(session, spec);
      return split_.send(command, route, 2);
    case RouteClass::kByCursor: return scans_.send(command);
    case RouteClass::kAnyBackend: {
      link::Backend& any = relay_.backends.any(pool, session);
      // FUNCTION STATS asks about the running function, so it must not queue behind that function.
      if (spec.id == RedisCommand::kFunctionStats && seems_busy(relay_, session, any) &&
          relay_.links.keep_side_ready(session, any)) {
        return forwarder_.send_on(command, any, Use::kLarge);
      }
      return forwarder_.send(command, any);
    }
    case RouteClass::kLocal:
      if (const Stop stop = local_.prepare(command)) return *stop;
      return local_.run(command);
    case RouteClass::kAllBackends:
      if (kills_script(spec.id)) return kills_.send(command);
      if (const DispatchResult sent = broadcasts_.send(command, route.join); !sent.is_done())
        return sent;
      scripts_.update_cache(command);
      if (spec.id == RedisCommand::kScriptLoad || spec.id == RedisCommand::kScriptFlush) {
        scripts_.pass_to_replicas(command);
      }
      if (spec.id == RedisCommand::kConfigResetstat) relay_.facts.reset_statistics();
      return kDone;
    case RouteClass::kConnectionBound: return route_connection_bound(command);
    case RouteClass::kAdminDenied: return admin_.send(command);
  }
  return kDone;
}

DispatchResult Router::route_connection_bound(const Command& command) {
  const CommandSpec& spec = command.spec;
  switch (spec.id) {
    case RedisCommand::kMulti:
    case RedisCommand::kExec:
    case RedisCommand::kDiscard:
    case RedisCommand::kWatch:
    case RedisCommand::kUnwatch: return transactions_.run(command);
    case RedisCommand::kSubscribe: return pubsub_.subscribe(command, TopicKind::kChannel);
    case RedisCommand::kPsubscribe: return pubsub_.subscribe(command, TopicKind::kPattern);
    case RedisCommand::kSsubscribe: return pubsub_.subscribe(command, TopicKind::kShard);
    case RedisCommand::kUnsubscribe: return pubsub_.unsubscribe(command, TopicKind::kChannel);
    case RedisCommand::kPunsubscribe: return pubsub_.unsubscribe(command, TopicKind::kPattern);
    case RedisCommand::kSunsubscribe: return pubsub_.unsubscribe(command, TopicKind::kShard);
    case RedisCommand::kClientTracking: return tracking_.client_tracking(command);
    case RedisCommand::kClientCaching: return tracking_.client_caching(command);
    case RedisCommand::kMonitor: return tracking_.monitor(command);
    default: break;
  }
  if (waits_for_writes(spec, command.arguments)) return blocking_.wait_for_replicas(command);
  if (spec.flags.has(CommandFlag::kBlocking)) return blocking_.block(command);
  return replies_.refuse(command.session,
                         "ERR '" + std::string(spec.name) +
                             "' needs a backend connection of its own, which quorate "
                             "does not lend for it");
}

}  // namespace quorate::redis
