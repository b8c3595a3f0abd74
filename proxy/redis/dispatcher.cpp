#include "proxy/redis/dispatcher.h"

#include <algorithm>

#include "backends/redis/newer_forms.h"
#include "backends/redis/quorum/command_class.h"
#include "backends/redis/server_release.h"
#include "backends/wire/command_error.h"
#include "backends/wire/learned_call.h"
#include "backends/wire/route_class.h"
#include "consensus/base/text.h"
#include "proxy/redis/audited_commands.h"
#include "proxy/redis/busy/script_calls.h"
#include "proxy/redis/byzantine/served_commands.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/drill/canary_commands.h"
#include "proxy/redis/leases/lease_filter.h"
#include "proxy/redis/prefixes/target_pools.h"

namespace quorate::redis {

using wire::CommandFlag;
using wire::CommandSpec;
using wire::RedisCommand;

DispatchResult Dispatcher::dispatch(const Command& command) {
  Session& session = command.session;
  if (session.authenticated && claims_name(command)) [[unlikely]] {
    return shared_.replies.refuse_and_abort(session,
                                            "ERR the script's last comment belongs to quorate");
  }
  if (session.restricted) [[unlikely]] {
    if (session.is_canary) return dispatch_of_canary(command);
    if (!session.authenticated && !command.spec.flags.has(CommandFlag::kNoAuth)) {
      return shared_.replies.refuse(session, "NOAUTH Authentication required.");
    }
    if (session.in_subscriber_mode()) {
      if (const Stop stop = connection_.pubsub.check_subscriber_mode(command)) return *stop;
    }
    if (const Stop stop = check_user(command)) return *stop;
  }
  if (session.user == nullptr && shared_.users.needs_named_user(command)) [[unlikely]] {
    return shared_.replies.refuse_and_abort(session, no_permission(command.spec));
  }
  const auto filter = [&] {
    return filters_.listener_chain.run(
        session.listener_pool, command,
        [this](const Command& passed) { return dispatch_in_pool(passed); });
  };
  if (concerns_audit(command.spec.id)) [[unlikely]]
    return dispatch_with_audit(relay_, command, filter);
  return filter();
}

DispatchResult Dispatcher::dispatch_unlisted(Session& session, wire::CommandLookup lookup,
                                             Arguments arguments, std::string_view raw) {
  if (const Stop stop = log_in_to_drill(relay_, shared_.replies, session, arguments)) return *stop;
  if (session.is_canary) return shared_.replies.refuse(session, kOnlyCanaryCommands);
  const bool is_client = lookup.error == wire::CommandError::kUnknownSubcommand &&
                         lookup.spec->id == RedisCommand::kClient;
  if (session.authenticated && !is_client && wire::server_may_accept(lookup, arguments.size())) {
    return dispatch_learned(session, lookup, arguments, raw);
  }
  if (is_client) {
    if (const Stop stop = connection_.client.look_up_newer(session, arguments, lookup))
      return *stop;
    if (lookup.error == wire::CommandError::kNone) {
      return dispatch({session, *lookup.spec, arguments, raw});
    }
  }
  connection_.transactions.on_refused(session, lookup.spec);
  text_.clear();
  wire::append_command_error(text_, lookup, arguments);
  relay_.output.reply_own_error(session, text_);
  return kDone;
}

Stop Dispatcher::dispatch_own_name(Session& session, Arguments arguments, std::string_view raw) {
  if (base::equal_ignoring_case(arguments.front(), "QUORATE")) {
    static constexpr CommandSpec kQuorate{.name = "quorate"};
    if (session.in_subscriber_mode())
      return connection_.pubsub.check_subscriber_mode({session, kQuorate, arguments, raw});
    if (in_multi(session) || !is_lock_command(arguments))
      return connection_.quorate.run(session, arguments);
    if (const auto refusal = refusal_of_lock(relay_, session, arguments))
      return shared_.replies.refuse(session, *refusal);
    return dispatch({session, *wire::find_command("del"), arguments.subspan(1, 2), raw});
  }
  // These words start lines of an HTTP request, which an attacker can make a browser send. Like a
  // server, the proxy closes the connection without a reply.
  if (base::equal_ignoring_case(arguments.front(), "POST") ||
      base::equal_ignoring_case(arguments.front(), "HOST:")) {
    session.closing = true;
    return kDone;
  }
  return std::nullopt;
}

DispatchResult Dispatcher::dispatch_learned(Session& session, const wire::CommandLookup& lookup,
                                            Arguments arguments, std::string_view raw) {
  if (const Stop stop = dispatch_own_name(session, arguments, raw)) return *stop;
  if (const PoolPlan& own = *relay_.pools[session.pool].plan; own.distrusts_backends()) {
    return shared_.replies.refuse_and_abort(session,
                                            refusal_of_unlisted(lookup, arguments, own.name));
  }
  if (session.is_quorum() && !session.routes_keys) {
    if (const auto refusal =
            refusal_of_newer(arguments.front(), relay_.pools[session.pool].plan->name)) {
      return shared_.replies.refuse_and_abort(session, *refusal);
    }
  }
  CommandSpec spec;
  if (const Stop stop = data_.learned.resolve(session, lookup, arguments, spec)) return *stop;
  const cluster::PoolId target = session.routes_keys
                                     ? pool_of_first_key(relay_, {session, spec, arguments, raw})
                                     : session.pool;
  const PoolPlan& pool = *relay_.pools[target].plan;
  // ByzantineGate refuses the command for its pools.
  if (pool.is_quorum() && !pool.distrusts_backends() && spec.container != RedisCommand::kCommand) {
    if (const auto why = why_newer_is_refused(pool, spec, arguments.size())) {
      return shared_.replies.refuse_and_abort(
          session, refusal_text(spec, QuorumClass::kUnsupported, pool.name).append(*why));
    }
  }
  return dispatch({session, spec, arguments, raw});
}

std::optional<std::string_view> Dispatcher::why_newer_is_refused(const PoolPlan& pool,
                                                                 const CommandSpec& spec,
                                                                 size_t words) const {
  if (spec.id == RedisCommand::kUnknown) return "";
  const NewerForm* form = find_newer_form(spec.id, words);
  if (form == nullptr) return ": this form is newer than Redis 7.0";
  if (relay_.pools.plan().cluster_version < form->cluster_version)
    return ": the cluster version is too old for this form";
  // Any replica may be asked for the value.
  const auto is_too_old = [&](cluster::BackendId node) {
    const std::string& version = relay_.backends[node].server_version;
    return !version.empty() && release_in(version) < form->release;
  };
  if (std::ranges::any_of(pool.nodes, is_too_old)) {
    return ": one of its servers is too old for this form";
  }
  return std::nullopt;
}

Stop Dispatcher::check_user(const Command& command) {
  Session& session = command.session;
  if (session.user == nullptr) return std::nullopt;
  const auto error = Users::violation(command);
  if (!error) return std::nullopt;
  connection_.transactions.on_refused(session, &command.spec);
  return shared_.replies.refuse(session, *error);
}

DispatchResult Dispatcher::dispatch_of_canary(const Command& command) {
  Session& session = command.session;
  if (!is_canary_command(command)) return shared_.replies.refuse(session, kOnlyCanaryCommands);
  session.reads_replicas =
      relay_.pools[session.pool].plan->reads_from_replicas && !is_check_of_canary(command);
  return dispatch_in_pool(command);  // no rule by prefix covers these keys
}

DispatchResult Dispatcher::dispatch_in_pool(const Command& command) {
  Session& session = command.session;
  session.last_command = static_cast<uint16_t>(command.spec.id);
  if (relay_.pauses.holds_writes(session.listener_pool)) [[unlikely]] {
    if (const Stop stop = data_.paused_writes.check(command)) return *stop;
  }
  return filters_.pool_chain.run(session.pool, command,
                                 [this](const Command& passed) { return route(passed); });
}

inline DispatchResult Dispatcher::route(const Command& command) {
  Session& session = command.session;
  if (session.is_quorum()) return quorum_router_.route(command);
  if (session.reads_replicas && data_.replica_reads.applies(command)) {
    return data_.replica_reads.send(command);
  }
  if (const Stop stop = shared_.databases.check_target(command)) return *stop;
  if (in_multi(session)) [[unlikely]]
    return connection_.transactions.run(command);
  const uint8_t key = wire::lone_key_of(command.spec.id);
  if (key == 0 || key != command.spec.single_key) return router_.route(command);
  link::Backend& backend =
      relay_.backends.for_key(relay_.pools[session.pool], command.arguments[key]);
  return shared_.forwarder.send(command, backend);
}

}  // namespace quorate::redis
