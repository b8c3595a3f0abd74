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
    case RouteClass::kByKey: return data_.keyed.send(command);
    case RouteClass::kByChannel: return connection_.pubsub.publish(command);
    case RouteClass::kSplitGet:
    case RouteClass::kSplitCount: return data_.split.send(command, route, 1);
    case RouteClass::kSplitSet:
      if (command.arguments.size() % 2 == 0) return shared_.replies.refuse_arity(session, spec);
      return data_.split.send(command, route, 2);
    case RouteClass::kByCursor: return data_.scans.send(command);
    case RouteClass::kAnyBackend: {
      link::Backend& any = relay_.backends.any(pool, session);
      // FUNCTION STATS asks about the running function, so it must not queue behind that function.
      if (spec.id == RedisCommand::kFunctionStats && seems_busy(relay_, session, any) &&
          relay_.links.keep_side_ready(session, any)) {
        return shared_.forwarder.send_on(command, any, Use::kLarge);
      }
      return shared_.forwarder.send(command, any);
    }
    case RouteClass::kLocal:
      if (const Stop stop = connection_.local.prepare(command)) return *stop;
      return connection_.local.run(command);
    case RouteClass::kAllBackends:
      if (kills_script(spec.id)) return shared_.script_kills.send(command);
      if (const DispatchResult sent = data_.broadcasts.send(command, route.join); !sent.is_done())
        return sent;
      data_.scripts.update_cache(command);
      if (spec.id == RedisCommand::kScriptLoad || spec.id == RedisCommand::kScriptFlush) {
        data_.scripts.pass_to_replicas(command);
      }
      if (spec.id == RedisCommand::kConfigResetstat) relay_.facts.reset_statistics();
      return kDone;
    case RouteClass::kConnectionBound: return route_connection_bound(command);
    case RouteClass::kAdminDenied: return data_.admin.send(command);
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
    case RedisCommand::kUnwatch: return connection_.transactions.run(command);
    case RedisCommand::kSubscribe:
      return connection_.pubsub.subscribe(command, TopicKind::kChannel);
    case RedisCommand::kPsubscribe:
      return connection_.pubsub.subscribe(command, TopicKind::kPattern);
    case RedisCommand::kSsubscribe: return connection_.pubsub.subscribe(command, TopicKind::kShard);
    case RedisCommand::kUnsubscribe:
      return connection_.pubsub.unsubscribe(command, TopicKind::kChannel);
    case RedisCommand::kPunsubscribe:
      return connection_.pubsub.unsubscribe(command, TopicKind::kPattern);
    case RedisCommand::kSunsubscribe:
      return connection_.pubsub.unsubscribe(command, TopicKind::kShard);
    case RedisCommand::kClientTracking: return connection_.tracking.client_tracking(command);
    case RedisCommand::kClientCaching: return connection_.tracking.client_caching(command);
    case RedisCommand::kMonitor: return connection_.tracking.monitor(command);
    default: break;
  }
  if (waits_for_writes(spec, command.arguments))
    return blocking_.commands.wait_for_replicas(command);
  if (spec.flags.has(CommandFlag::kBlocking)) return blocking_.commands.block(command);
  return shared_.replies.refuse(command.session,
                                "ERR '" + std::string(spec.name) +
                                    "' needs a backend connection of its own, which quorate "
                                    "does not lend for it");
}

}  // namespace quorate::redis
