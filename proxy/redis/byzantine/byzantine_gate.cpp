#include "proxy/redis/byzantine/byzantine_gate.h"

#include <chrono>
#include <string>

#include "backends/wire/key_walk.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/byzantine/served_commands.h"
#include "proxy/redis/prefixes/target_pools.h"

namespace quorate::redis {

namespace {

constexpr base::Duration kMultiRefusalDelay = std::chrono::milliseconds(50);
constexpr std::string_view kMultiWasRefused =
    "MULTI is not supported in a pool whose consistency is \"byzantine\"";

bool ends_transaction(wire::RedisCommand id) {
  using enum wire::RedisCommand;
  return id == kExec || id == kDiscard || id == kReset || id == kQuit;
}

bool has_sent_more(const Session& session, uint32_t slot) {
  return session.slots.next() != slot + 1 || !session.carry.empty() || session.backlog != nullptr ||
         session.large != nullptr;
}

}  // namespace

bool ByzantineGate::is_needed(const PoolPlan& pool) const {
  return relay_.values.any_target(pool, &PoolPlan::distrusts_backends);
}

DispatchResult ByzantineGate::run(const Command& command, const Next& next) {
  Session& session = command.session;
  const wire::CommandSpec& spec = command.spec;
  const PoolPlan& pool = *relay_.pools[session.listener_pool].plan;
  if (pool.distrusts_backends()) {
    if (in_multi(session)) {
      if (ends_transaction(spec.id)) return next(command);
      return refuse(command, byzantine_refusal(spec.name, pool.name) + ", after MULTI");
    }
    if (spec.id == wire::RedisCommand::kMulti) return refuse_multi(session);
    if (is_about_commands(spec)) {
      session.last_command = static_cast<uint16_t>(spec.id);
      return replies_.send(session, describe_served_commands(command));
    }
    const bool may_be_routed = session.routes_keys && spec.id != wire::RedisCommand::kWatch &&
                               !names_channels(spec) &&
                               !wire::KeyWalk(spec, command.arguments).empty();
    if (!may_be_routed) {
      const auto error = refusal_in_byzantine_pool(command, pool.name);
      return error ? refuse(command, *error) : next(command);
    }
  }
  if (const Stop stop = check_keys(command)) return *stop;
  return next(command);
}

Stop ByzantineGate::check_keys(const Command& command) {
  if (names_channels(command.spec)) return std::nullopt;
  const PoolPlan& listener_pool = *relay_.pools[command.session.listener_pool].plan;
  for (const auto key : wire::KeyWalk(command.spec, command.arguments)) {
    const TargetPool target = target_pool_of(listener_pool, command.arguments[key.index]);
    if (target.unserved != nullptr) continue;
    const PoolPlan& pool = *relay_.pools[target.pool].plan;
    if (!pool.distrusts_backends()) continue;
    if (in_multi(command.session))
      return refuse(command, byzantine_refusal(command.spec.name, pool.name) + ", after MULTI");
    const auto error = refusal_in_byzantine_pool(command, pool.name);
    return error ? Stop(refuse(command, *error)) : std::nullopt;
  }
  return std::nullopt;
}

DispatchResult ByzantineGate::refuse(const Command& command, std::string_view error) {
  Session& session = command.session;
  session.last_command = static_cast<uint16_t>(command.spec.id);
  // A pipeline may go on with a transaction in another pool, which must not run unguarded.
  if (command.spec.id == wire::RedisCommand::kWatch &&
      !relay_.pools[session.listener_pool].plan->distrusts_backends()) {
    session.begin_transaction().watch_lost = true;
  }
  return replies_.refuse_and_abort(session, error);
}

DispatchResult ByzantineGate::refuse_multi(Session& session) {
  session.last_command = static_cast<uint16_t>(wire::RedisCommand::kMulti);
  session::Transaction& transaction = session.begin_transaction();
  transaction.open = transaction.aborted = true;
  transaction.abort_reason = kMultiWasRefused;
  bool is_silent = false;
  const uint32_t slot = relay_.output.open_slot(session, is_silent);
  ++relay_.pools[session.listener_pool].counters.own_errors;
  refused_.push_back({relay_.turn.now() + kMultiRefusalDelay, session.id, slot, is_silent});
  relay_.turn.wake_at(refused_.front().due);
  return kDone;
}

void ByzantineGate::on_time() {
  while (!refused_.empty()) {
    const RefusedMulti multi = refused_.front();
    if (multi.due > relay_.turn.now()) return relay_.turn.wake_at(multi.due);
    refused_.pop_front();
    Session* session = relay_.clients.find_live(multi.session);
    if (session == nullptr) continue;
    if (!multi.is_silent && !has_sent_more(*session, multi.slot)) session->end_transaction();
    std::string reply;
    wire::append_error(reply,
                       byzantine_refusal("multi", relay_.pools[session->listener_pool].plan->name));
    relay_.output.answer(*session, multi.slot, reply, multi.is_silent);
  }
}

}  // namespace quorate::redis
