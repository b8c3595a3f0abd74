#include "proxy/redis/migration/rerouter.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <vector>

#include "backends/redis/lease_script.h"
#include "backends/redis/modules/module_commands.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/busy/script_calls.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/common/hidden_keys.h"
#include "proxy/redis/leases/lease_classes.h"

namespace quorate::redis {

using wire::RedisCommand;

namespace {

constexpr std::string_view kSendAgain = "TRYAGAIN keys have migrated: send the command again";

RedisCommand id_of_command(Arguments arguments) {
  const auto lookup = wire::look_up_command(arguments);
  return lookup.error == wire::CommandError::kNone ? lookup.spec->id : RedisCommand::kUnknown;
}

/// Returns true if the reply is wrong unless all backends run the command under one ring.
bool is_about_all_keys(Arguments arguments) {
  constexpr size_t kBeforeArgv = 3;
  constexpr std::array kCommands{RedisCommand::kKeys, RedisCommand::kFlushall,
                                 RedisCommand::kFlushdb, RedisCommand::kSwapdb};
  if (arguments.size() > kBeforeArgv && arguments[0] == "EVAL" && is_hiding_script(arguments[1]))
    arguments = arguments.subspan(kBeforeArgv);
  return std::ranges::contains(kCommands, id_of_command(arguments));
}

relay::NewRoute refusal_of_route(std::string_view error, bool is_transaction) {
  relay::NewRoute route;
  wire::append_error(route.reply, std::string(is_transaction ? kDiscardedFor : "").append(error));
  return route;
}

}  // namespace

std::string with_remaining_timeout(Arguments arguments, const link::Pending& pending,
                                   base::Instant now) {
  const Milliseconds left =
      pending.arrival == base::kNever
          ? Milliseconds::max()
          : std::chrono::ceil<Milliseconds>(pending.arrival - now) - kServerLateness;
  return with_timeout(id_of_command(arguments), arguments, left);
}

void Rerouter::add(Session& session, PoolRuntime& pool, std::string_view commands,
                   Owners& owners) const {
  const auto add_owner = [&owners](link::Backend& owner) {
    if (owners.backend == nullptr) owners.backend = &owner;
    owners.crosses = owners.crosses || &owner != owners.backend;
  };
  for (wire::Request framed; !commands.empty(); commands.remove_prefix(framed.size)) {
    if (!frame_again(commands, framed)) return;
    const Arguments arguments = framed.arguments;
    const auto spec = learned_.recall(arguments);
    if (!spec) {
      owners.needs_all_keys = true;
      continue;
    }
    if (pool.plan->hides_sharding() &&
        refusal_of_module_command(pool.plan->placement.spec(), &*spec, arguments))
      owners.needs_all_keys = true;
    if (needs_default_shard(*pool.plan, {session, *spec, arguments, commands}) &&
        !is_own_script(arguments)) {
      add_owner(first_backend(relay_, pool));
      continue;
    }
    const wire::KeyWalk keys(*spec, arguments);
    if (keys.error() == wire::KeyError::kAskServer || is_about_all_keys(arguments))
      owners.needs_all_keys = true;
    if (sort_pattern_error(*pool.plan, {session, *spec, arguments, commands}))
      owners.crosses = true;
    for (const wire::KeyPosition key : keys)
      add_owner(relay_.backends.for_key(pool, arguments[key.index]));
  }
}

relay::NewRoute Rerouter::route(Session& session, const link::Pending& pending,
                                std::string_view request, link::Backend& former, bool is_outdated) {
  PoolRuntime& pool = relay_.pools[former.pool()];
  wire::Request first;
  if (!frame_again(request, first)) return {.backend = &former};
  if (pending.is_blocking && is_outdated)
    return {.command = with_remaining_timeout(first.arguments, pending, relay_.turn.now())};
  const RedisCommand id = id_of_command(first.arguments);
  // The beginning of this transaction was lost with its link.
  if (id == RedisCommand::kExec) return refusal_of_route(kSendAgain, true);
  if (id == RedisCommand::kDiscard) return {.reply = std::string(kOkReply)};
  if (auto guarded = script_keys_.add_guards(session, former.pool(), request))
    return {.parts = {{pending, std::move(*guarded)}}};

  Owners owners;
  add(session, pool, request, owners);
  const bool is_transaction = id == RedisCommand::kMulti;
  const bool is_fragment = relay_.joins.receives(pending);
  // A SCAN that is no fragment would give the client the cursor of one server.
  if (id == RedisCommand::kScan && !is_fragment) owners.needs_all_keys = true;
  if (owners.needs_all_keys && is_outdated) return refusal_of_route(kSendAgain, is_transaction);
  if (owners.crosses) {
    auto parts = split(session, pool, pending, first.arguments);
    if (parts.empty()) return refusal_of_route(kCrossSlot, is_transaction);
    return {.parts = std::move(parts)};
  }
  if (owners.backend != nullptr) return {.backend = owners.backend};
  const bool has_left =
      former.removed() || (!is_fragment && pool.plan->is_off_ring(former.number()));
  return {.backend = has_left ? &first_backend(relay_, pool) : &former};
}

std::vector<relay::NewRoute::Part> Rerouter::split(Session& session, PoolRuntime& pool,
                                                   const link::Pending& pending,
                                                   Arguments arguments) {
  // A client's own call of the script is not split.
  const auto leased = pending.needs_sync ? std::nullopt : command_in_lease_call(arguments);
  if (leased) arguments = *leased;
  const RedisCommand id = id_of_command(arguments);
  if (id == RedisCommand::kUnknown) return {};
  const wire::Route route = wire::route_of(id);
  if (!is_split(route.to)) return {};
  const size_t step = route.to == wire::RouteClass::kSplitSet ? 2 : 1;
  if ((arguments.size() - 1) % step != 0) return {};
  std::vector<const link::Backend*> backends;
  std::vector<std::vector<std::string_view>> commands;
  std::vector<uint16_t> part_of_key;
  for (size_t at = 1; at < arguments.size(); at += step) {
    const link::Backend* owner = &relay_.backends.for_key(pool, arguments[at]);
    const auto part = static_cast<size_t>(std::ranges::find(backends, owner) - backends.begin());
    if (part == backends.size()) {
      backends.push_back(owner);
      commands.push_back({arguments.front()});
    }
    for (const std::string_view word : arguments.subspan(at, step)) commands[part].push_back(word);
    part_of_key.push_back(static_cast<uint16_t>(part));
  }
  // The script answers MSET with a list of outcomes.
  const JoinKind kind = leased && step == 2 ? JoinKind::kConcat : join_kind(route.join);
  const auto pendings = relay_.joins.split(session, pending, kind, part_of_key,
                                           static_cast<uint32_t>(commands.size()));
  std::vector<relay::NewRoute::Part> parts(commands.size());
  for (size_t i = 0; i < parts.size(); ++i) {
    parts[i].pending = pendings[i];
    if (leased) {
      append_lease_call(parts[i].request, relay_, *pool.plan, commands[i]);
    } else {
      wire::append_command(parts[i].request, commands[i]);
    }
  }
  return parts;
}

void Rerouter::guard_queued(Session& session) {
  session::Transaction& transaction = *session.transaction;
  for (std::string& command : transaction.queued) {
    auto guarded = script_keys_.add_guards(session, session.pool, command);
    if (!guarded) continue;
    transaction.held_bytes += guarded->size() - command.size();
    command = std::move(*guarded);
    wire::Request framed;
    frame_again(command, framed);
    const Arguments arguments = framed.arguments;
    const wire::CommandSpec& spec = *wire::look_up_command(arguments).spec;
    if (is_evalsha(spec.id)) transaction.scripts.insert(base::lower(arguments[1]));
    // A script without KEYS may have got a key.
    if (const wire::KeyWalk keys(spec, arguments); !keys.empty() && !transaction.shard_key)
      transaction.shard_key = arguments[keys.front()];
  }
}

std::optional<std::string> Rerouter::route_queued(Session& session) {
  guard_queued(session);
  PoolRuntime& pool = relay_.pools[session.pool];
  Owners owners;
  if (session.holds_pin) {
    owners.backend = &relay_.backends.of(*session.pin);
  } else if (const auto& key = session.transaction->shard_key) {
    owners.backend = &relay_.backends.for_key(pool, *key);  // it may be ring::kUnshardedKey
  }
  for (const std::string& command : session.transaction->queued)
    add(session, pool, command, owners);
  if (pool.plan->has_one_backend() || (!owners.crosses && !owners.needs_all_keys))
    return std::nullopt;
  return std::string(kDiscardedFor).append(owners.crosses ? kCrossSlot : kSendAgain);
}

}  // namespace quorate::redis
