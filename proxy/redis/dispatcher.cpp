#include "proxy/redis/dispatcher.h"

#include <algorithm>
#include <functional>

#include "backends/redis/events/keyspace_event.h"
#include "backends/redis/modules/module_commands.h"
#include "backends/redis/newer_forms.h"
#include "backends/redis/quorum/command_class.h"
#include "backends/redis/server_release.h"
#include "backends/wire/learned_call.h"
#include "backends/wire/route_class.h"
#include "consensus/base/text.h"
#include "consensus/cluster/canary_keys.h"
#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/blocking/known_copies.h"
#include "proxy/redis/busy/script_calls.h"
#include "proxy/redis/byzantine/served_commands.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/leases/lease_filter.h"
#include "proxy/redis/prefixes/target_pools.h"
#include "proxy/relay/clients/command_audit.h"

namespace quorate::redis {

using wire::CommandSpec;
using wire::RedisCommand;

namespace {

/// Returns true for the commands that go into the audit log.
bool concerns_audit(wire::RedisCommand id) {
  using enum wire::RedisCommand;
  return id == kFlushall || id == kFlushdb || id == kSwapdb || id == kConfigSet || id == kExec;
}

std::string_view audited_name(wire::RedisCommand id) {
  using enum wire::RedisCommand;
  return id == kFlushall  ? "FLUSHALL"
         : id == kFlushdb ? "FLUSHDB"
         : id == kSwapdb  ? "SWAPDB"
                          : "CONFIG SET";
}

/// Returns the names of the settings of CONFIG SET. Their values may be passwords.
std::string names_of_settings(Arguments arguments) {
  constexpr size_t kLongestName = 48;
  std::string names;
  // If a word is missing, a value may stand in the place of a name.
  if (arguments.size() % 2 != 0) return names;
  for (size_t i = 2; i < arguments.size(); i += 2) {
    const std::string name = base::lower(arguments[i].substr(0, kLongestName));
    const bool is_name = name.find_first_not_of("abcdefghijklmnopqrstuvwxyz-_.") == name.npos;
    if (!relay::add_details(names, is_name ? name : "?")) break;
  }
  return names;
}

std::string audited_detail(const Command& command) {
  const auto number = [&command](size_t index) {
    const auto database = base::parse_integer<uint16_t>(command.arguments[index]);
    return database ? std::to_string(*database) : "?";
  };
  switch (command.spec.id) {
    case wire::RedisCommand::kFlushdb:
      return "database " + std::to_string(link::database_of(command.session.database));
    case wire::RedisCommand::kSwapdb: return "databases " + number(1) + " and " + number(2);
    case wire::RedisCommand::kConfigSet: return names_of_settings(command.arguments);
    default: return {};
  }
}

/// Calls `dispatch`, and records the command if the proxy has passed it on. A queued command is
/// recorded with its EXEC. REQUIRES: concerns_audit().
DispatchResult dispatch_with_audit(Core& relay, const Command& command,
                                   const std::function<DispatchResult()>& dispatch) {
  Session& session = command.session;
  const relay::CommandAudit audit(relay, session);
  if (command.spec.id == wire::RedisCommand::kExec) {
    if (!in_multi(session) || session.transaction->watch_lost) return dispatch();
    const auto queued = session.transaction->audited;
    const DispatchResult progress = dispatch();
    if (in_multi(session)) return progress;  // EXEC waits, and comes again
    for (const auto& [name, one] : queued) audit.record(name, one.detail, one.count);
    return progress;
  }
  const DispatchResult progress = dispatch();
  if (!progress.is_done() || audit.is_refused()) return progress;
  if (in_multi(session)) {
    auto& queued = session.transaction->audited[audited_name(command.spec.id)];
    relay::add_details(queued.detail, audited_detail(command));
    ++queued.count;
  } else {
    audit.record(audited_name(command.spec.id), audited_detail(command));
  }
  return progress;
}

constexpr std::string_view kOnlyCanaryCommands =
    "NOPERM a drill's connection may only write, read and delete one key of the drill";

/// Returns true if a connection of a drill may send the command. Its keys begin with "~q:d:". While
/// a drill runs, no other connection may name such a key.
bool is_canary_command(const Command& command) {
  using enum wire::RedisCommand;
  switch (command.spec.id) {
    case kPing:
    case kQuit: return true;
    case kDel: return command.arguments.size() == 2 && cluster::is_canary_key(command.arguments[1]);
    case kGet:
    case kSet:
    case kIncrby:
    case kSadd:
    case kSmembers:
    case kExpire: return cluster::is_canary_key(command.arguments[1]);
    default: return false;
  }
}

}  // namespace

DispatchResult Dispatcher::dispatch(const Command& command) {
  Session& session = command.session;
  if (session.authenticated && claims_name(command)) [[unlikely]] {
    return shared_.replies.refuse_and_abort(session,
                                            "ERR the script's last comment belongs to quorate");
  }
  if (session.restricted) [[unlikely]] {
    if (session.is_canary) return dispatch_of_canary(command);
    if (!session.authenticated && !command.spec.flags.has(wire::CommandFlag::kNoAuth)) {
      return shared_.replies.refuse(session, "NOAUTH Authentication required.");
    }
    if (session.in_subscriber_mode()) {
      if (const Stop stop = connection_.pubsub.check_subscriber_mode(command)) return *stop;
    }
    const bool checks_user = session.user != nullptr && !session.is_renaming();
    if (const auto error = checks_user ? Users::violation(command) : std::nullopt) {
      connection_.transactions.on_refused(session, &command.spec);
      return shared_.replies.refuse(session, *error);
    }
  }
  if (session.user == nullptr && shared_.users.needs_named_user(command)) [[unlikely]] {
    return shared_.replies.refuse_admin_command(command);
  }
  // ReservedKeyFilter refuses the other channels of the proxies, but a plain pool has no filter.
  if (command.spec.id == RedisCommand::kPublish && command.arguments[1] == kEventChannel &&
      !session.is_quorum()) [[unlikely]] {
    return shared_.replies.refuse_and_abort(session, kReservedChannel);
  }
  const auto filter = [&] {
    return filters_.listener_chain.run(
        session.listener_pool, command,
        [this](const Command& passed) { return dispatch_in_pool(passed); });
  };
  if (command.spec.id == wire::RedisCommand::kGet)
    session.last_read_key = fingerprint_of_key(command.arguments[1]);
  if (session.transaction == nullptr && needs_nothing(command.spec.id, command.arguments))
    return filter();
  shared_.workload.before_dispatch(command);
  const DispatchResult progress =
      concerns_audit(command.spec.id) ? dispatch_with_audit(relay_, command, filter) : filter();
  if (progress.is_done()) shared_.workload.record(command);
  return progress;
}

DispatchResult Dispatcher::dispatch_unlisted(Session& session, wire::CommandLookup lookup,
                                             Arguments arguments, std::string_view raw) {
  if (const Stop stop = log_in_to_drill(session, arguments)) return *stop;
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
  return shared_.replies.refuse_call(session, lookup, arguments);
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
  if (is_waitaof(arguments) && relay_.pools[session.listener_pool].plan->is_quorum())
    return dispatch({session, kWaitaofSpec, arguments, raw});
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
  if (pool.hides_sharding()) {
    if (const auto refusal = refusal_of_module_command(pool.placement.spec(), &spec, arguments))
      return shared_.replies.refuse_and_abort(session, *refusal);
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

Stop Dispatcher::log_in_to_drill(Session& session, Arguments arguments) {
  if (arguments.size() != 3 || !base::equal_ignoring_case(arguments[0], "QUORATE") ||
      !base::equal_ignoring_case(arguments[1], "DRILL")) {
    return std::nullopt;
  }
  if (session.transaction != nullptr || session.listens() || session.database != 0) {
    return shared_.replies.refuse_and_abort(session, "ERR QUORATE DRILL needs a new connection");
  }
  // A canary may come before the proxy has heard of its drill. That is no real client's error.
  session.is_canary = true;
  // The secret has 128 bits that no client can predict, so guesses need no delay.
  if (!relay_.pools.plan().drill.accepts(arguments[2])) {
    session.closing = true;
    return shared_.replies.refuse(session, "ERR " + std::string(relay::kWrongDrillSecret));
  }
  session.authenticated = true;
  // A canary's replies are small. With a window of one, its two commands would time out in turn.
  session.pacing.open_first_window();
  session.restrict_commands();
  return shared_.replies.ok(session);
}

DispatchResult Dispatcher::dispatch_of_canary(const Command& command) {
  Session& session = command.session;
  if (!is_canary_command(command)) return shared_.replies.refuse(session, kOnlyCanaryCommands);
  // A replica that lags must not look like a lost write, so the canaries' checks go to a primary.
  // The canaries spell these reads in lower case.
  const bool is_check = command.arguments.front() == command.spec.name;
  session.reads_replicas = relay_.pools[session.pool].plan->reads_from_replicas && !is_check;
  // No rule by prefix covers these keys. The dispatch counts the command, unless it has to wait.
  relay::PoolRuntime& pool = relay_.pools[session.pool];
  const uint64_t before = pool.counters.commands;
  const DispatchResult result = dispatch_in_pool(command);
  if (pool.counters.commands == before) return result;
  ++pool.counters.canary_commands;
  if (!session.is_quorum() && command.arguments.size() > 1)
    ++relay_.backends.for_client_key(session, command.arguments[1]).counters.own_requests;
  return result;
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
