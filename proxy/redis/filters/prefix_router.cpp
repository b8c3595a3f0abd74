#include "proxy/redis/filters/prefix_router.h"

#include <algorithm>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/wire/key_walk.h"
#include "backends/wire/route_class.h"
#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/blocking/known_copies.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

constexpr std::string_view kCrossPool = "CROSSSLOT Keys in request don't live in the same pool";

bool may_block(const Command& command) {
  return command.spec.flags.has(wire::CommandFlag::kBlocking) &&
         wire::route_of(command.spec, command.arguments).to == wire::RouteClass::kConnectionBound;
}

/// Returns true for a command that is about the transaction itself, whichever pool has that.
bool steers_transaction(const Command& command) {
  const RedisCommand id = command.spec.id;
  return id == RedisCommand::kMulti || id == RedisCommand::kExec || id == RedisCommand::kDiscard ||
         id == RedisCommand::kUnwatch || (id == RedisCommand::kWatch && in_multi(command.session));
}

/// Returns true if SORT may build the name of a key that another pool than `pool` has.
bool sorts_by_other_pool(const PoolPlan& listener_pool, cluster::PoolId pool,
                         const Command& command) {
  return std::ranges::any_of(sort_patterns_of(command), [&](const SortPattern& pattern) {
    return target_pools_of_start(listener_pool, pattern.start) != std::vector<TargetPool>{{pool}};
  });
}

/// Returns true if CLIENT TRACKING asks for broadcasts about keys that other pools have.
bool tracks_other_pools(const PoolPlan& listener_pool, Arguments arguments) {
  bool broadcasts = false;
  std::vector<std::string_view> prefixes;
  for (size_t i = 3; i < arguments.size(); ++i) {
    broadcasts = broadcasts || wire::is_option(arguments[i], "BCAST");
    if (i + 1 < arguments.size() && wire::is_option(arguments[i], "PREFIX")) {
      prefixes.push_back(arguments[++i]);
    }
  }
  if (!broadcasts || !wire::is_option(arguments[2], "ON")) return false;
  if (prefixes.empty()) prefixes.emplace_back();
  return std::ranges::any_of(prefixes, [&](std::string_view prefix) {
    return target_pools_of_start(listener_pool, prefix) !=
           std::vector<TargetPool>{{listener_pool.id}};
  });
}

/// Gives a transaction without commands the state that MULTI makes in the session's current pool.
void reopen_transaction(Session& session) {
  session::Transaction& transaction = *session.transaction;
  transaction.quorum_queue.reset();
  transaction.multi = "*1\r\n$5\r\nMULTI\r\n";
  if (!session.is_quorum()) return;
  transaction.quorum_queue = std::make_unique<TransactionBuilder>();
}

}  // namespace

DispatchResult PrefixRouter::run(const Command& command, const Next& next) {
  if (!command.session.routes_keys) return next(command);
  if (const Stop stop = enter(command)) return *stop;
  const DispatchResult progress = next(command);
  leave(command, progress);
  return progress;
}

Stop PrefixRouter::enter(const Command& command) {
  Session& session = command.session;
  slot_ = session.slots.next();
  if (steers_transaction(command)) {
    if (session.transaction == nullptr) return std::nullopt;
    std::optional<uint32_t>& pool = session.transaction->pool;
    // Inside MULTI, UNWATCH is queued like any command.
    if (!pool && command.spec.id == RedisCommand::kUnwatch) pool = session.listener_pool;
    relay_.pools.switch_pool(session, pool.value_or(session.listener_pool));
    return std::nullopt;
  }
  const wire::KeyWalk keys(command.spec, command.arguments);
  const PoolPlan& listener_pool = plan_of(session.listener_pool);
  if (keys.error() == wire::KeyError::kAskServer && listener_pool.routes_keys) {
    return replies_.refuse_and_abort(session,
                                     "ERR the keys of '" + std::string(command.spec.name) +
                                         "' cannot be determined, so their pool is unknown");
  }
  if (keys.empty() || names_channels(command.spec)) return enter_without_keys(command);
  const cluster::PoolId first = target_pool_of(listener_pool, command.arguments[keys.front()]).pool;
  bool crosses = false;
  for (const auto key : keys) {
    const TargetPool target = target_pool_of(listener_pool, command.arguments[key.index]);
    auto error = refusal_for(relay_, session, target);
    if (!error && (key.index == keys.front() || (target.pool != first && !crosses))) {
      error = refusal_in(target.pool, command);
    }
    if (error) return replies_.refuse_and_abort(session, *error);
    crosses = crosses || target.pool != first;
  }
  return crosses ? split(command) : enter_pool(command, first);
}

Stop PrefixRouter::enter_without_keys(const Command& command) {
  Session& session = command.session;
  const RedisCommand id = command.spec.id;
  if (id == RedisCommand::kQuit || id == RedisCommand::kReset) return std::nullopt;
  if (CrossPoolListings::applies(plan_of(session.listener_pool), command)) {
    if (!in_multi(session)) return listings_.send(command);
    return replies_.refuse_and_abort(
        session, "CROSSSLOT the pattern matches keys of other pools, and a transaction is in one");
  }
  if (id == RedisCommand::kClientTracking &&
      tracks_other_pools(plan_of(session.listener_pool), command.arguments)) {
    return replies_.refuse_and_abort(
        session,
        "ERR BCAST cannot report keys that a rule puts in another pool: use a PREFIX without them");
  }
  if (waits_for_writes(command.spec, command.arguments) && session.has_uncounted_write &&
      !plan_of(session.listener_pool).is_quorum()) {
    // Redisson asks for no replica, and its lock fails after an error.
    if (!in_multi(session) && command.arguments[command.arguments.size() - 2] == "0")
      return replies_.send(session, reply_to_wait(command.arguments, {}));
    session.has_uncounted_write = false;
    return replies_.refuse_and_abort(
        session, "ERR this client has written to another pool, whose replicas cannot be counted");
  }
  return enter_pool(command, session.listener_pool);
}

Stop PrefixRouter::enter_pool(const Command& command, cluster::PoolId pool) {
  Session& session = command.session;
  session::Transaction* transaction = session.transaction.get();
  const bool joins = in_multi(session) || command.spec.id == RedisCommand::kWatch;
  // A blocking command needs the session's pinned link.
  const bool needs_pin = joins || may_block(command);
  if (needs_pin && transaction != nullptr && transaction->pool.value_or(pool) != pool) {
    return replies_.refuse_and_abort(
        session, "CROSSSLOT the transaction is in pool '" + plan_of(*transaction->pool).name +
                     "', and this command is for pool '" + plan_of(pool).name + "'");
  }
  if (needs_pin && session.tracking != nullptr && pool != session.listener_pool) {
    return replies_.refuse_and_abort(
        session, "ERR a client with CLIENT TRACKING cannot block or use transactions in pool '" +
                     plan_of(pool).name + "'");
  }
  if (needs_pin && session.pin != nullptr && !session.holds_pin &&
      relay_.backends.of(*session.pin).pool() != pool) {
    return Wait::kAnswered;
  }
  relay_.pools.switch_pool(session, pool);
  if (in_multi(session) && !transaction->pool) {
    transaction->pool = pool;
    if (session.uses_other_pool()) reopen_transaction(session);
  }
  return std::nullopt;
}

DispatchResult PrefixRouter::split(const Command& command) {
  Session& session = command.session;
  if (in_multi(session) || !CrossPoolCommands::can_split(command)) {
    return replies_.refuse_and_abort(session, kCrossPool);
  }
  session.last_command = static_cast<uint16_t>(command.spec.id);
  if (relay_.pauses.holds_writes(session.listener_pool)) {
    if (const Stop stop = paused_writes_.check(command)) return *stop;
  }
  const DispatchResult progress = commands_.send(command);
  if (progress.is_done()) note_sent_elsewhere(command);
  return progress;
}

std::optional<std::string> PrefixRouter::refusal_in(cluster::PoolId pool,
                                                    const Command& command) const {
  const PoolPlan& plan = plan_of(pool);
  if (sorts_by_other_pool(plan_of(command.session.listener_pool), pool, command)) {
    return "CROSSSLOT a pattern of SORT may form keys that live in another pool";
  }
  if (pool != command.session.listener_pool && wire::administers(command.spec)) {
    return no_permission(command.spec) + " in pool '" + plan.name + "'";
  }
  const auto is_too_large = [&](std::string_view one) {
    return one.size() > plan.limits.max_value;
  };
  if (command.raw.size() > plan.limits.max_value && pool != command.session.listener_pool &&
      std::ranges::any_of(command.arguments, is_too_large)) {
    return "ERR a value is larger than max_value of pool '" + plan.name + "'";
  }
  return std::nullopt;
}

void PrefixRouter::leave(const Command& command, DispatchResult progress) {
  Session& session = command.session;
  if (command.spec.id == RedisCommand::kWatch && session.transaction != nullptr &&
      !in_multi(session)) {
    session.transaction->pool = session.pool;
  }
  if (!session.uses_other_pool()) return;
  if (session.blocked == nullptr) relay_.pools.restore_pool(session);
  if (progress.is_done() && !steers_transaction(command)) note_sent_elsewhere(command);
}

void PrefixRouter::note_sent_elsewhere(const Command& command) {
  Session& session = command.session;
  if (may_write(command.spec) && command.spec.id != RedisCommand::kWatch) {
    session.has_uncounted_write = true;
  }
  // No server tracks these keys, so the client is told at once not to keep them.
  if (session.tracking != nullptr && session.slots.is_open(slot_)) {
    invalidations_.on_untracked(session, slot_, command.raw);
  }
}

}  // namespace quorate::redis
