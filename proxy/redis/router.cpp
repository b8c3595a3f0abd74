#include "proxy/redis/router.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "backends/wire/key_walk.h"
#include "backends/wire/route_class.h"
#include "consensus/base/text.h"
#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/slowlog/slowlog_commands.h"

namespace quorate::redis {

using session::TopicKind;
using wire::CommandSpec;
using wire::RedisCommand;
using wire::RouteClass;

namespace {

/// Returns the position of the key in a DEBUG command, or 0 if the command has no key.
size_t key_of_debug(Arguments arguments) {
  if (arguments.size() < 3) return 0;
  constexpr std::string_view kOfKeys[] = {"object",       "listpack",         "ziplist",
                                          "quicklist",    "sdslen",           "htstats-key",
                                          "digest-value", "quicklist-packed", "stringmatch-len"};
  const auto is_it = [&](std::string_view word) {
    return base::equal_ignoring_case(word, arguments[1]);
  };
  return std::ranges::any_of(kOfKeys, is_it) ? 2 : 0;
}

}  // namespace

DispatchResult Router::route(const Command& command) {
  Session& session = command.session;
  const CommandSpec& spec = command.spec;
  PoolRuntime& pool = relay_.pools[session.pool];
  const wire::Route route = wire::route_of(spec, command.arguments);
  if (spec.id == RedisCommand::kUnknown && route.to != RouteClass::kConnectionBound &&
      route.to != RouteClass::kAdminDenied && needs_default_shard(*pool.plan, command)) {
    return shared_.forwarder.send(command, first_backend(relay_, pool));
  }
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
    case RouteClass::kAdminDenied: return route_admin(command);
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
  if (spec.flags.has(wire::CommandFlag::kBlocking)) return blocking_.commands.block(command);
  return shared_.replies.refuse(command.session,
                                "ERR '" + std::string(spec.name) +
                                    "' needs a backend connection of its own, which quorate "
                                    "does not lend for it");
}

DispatchResult Router::route_admin(const Command& command) {
  Session& session = command.session;
  const CommandSpec& spec = command.spec;
  const Arguments arguments = command.arguments;
  if (session.user == nullptr) return shared_.replies.refuse_admin_command(command);
  if (wire::is_denied_to_all(spec)) {
    return shared_.replies.refuse(
        session, "ERR '" + std::string(spec.name) + "' is not possible through quorate");
  }
  for (size_t i = 2; spec.id == RedisCommand::kConfigSet && i < arguments.size(); i += 2) {
    // A new password would lock the proxy out of its backends.
    if (!base::equal_ignoring_case(arguments[i], "requirepass")) continue;
    return shared_.replies.refuse(session,
                                  "ERR CONFIG SET requirepass is not possible through quorate");
  }
  if (spec.id == RedisCommand::kConfigSet) {
    if (const auto reply = configure_slowlog(relay_.facts.slow_log, command)) {
      return reply->starts_with('-')
                 ? shared_.replies.refuse(session, reply->substr(1, reply->size() - 3))
                 : shared_.replies.send(session, *reply);
    }
  }
  PoolRuntime& pool = relay_.pools[session.pool];
  const wire::KeyWalk keys(spec, arguments);
  size_t key = keys.empty() ? 0 : keys.front();
  if (spec.id == RedisCommand::kDebug) key = key_of_debug(arguments);
  if (key != 0)
    return shared_.forwarder.send(command, relay_.backends.for_key(pool, arguments[key]));
  const DispatchResult progress = data_.broadcasts.send(
      command, spec.join != wire::ReplyJoin::kNone ? spec.join : wire::ReplyJoin::kAllOk);
  // The question about a module's command uses another link, and must not overtake MODULE LOAD.
  if (progress.is_done() && spec.container == RedisCommand::kModule &&
      session.slots.in_flight() != 0) {
    session.hold_later_commands(Wait::kAnswered);
  }
  return progress;
}

}  // namespace quorate::redis
