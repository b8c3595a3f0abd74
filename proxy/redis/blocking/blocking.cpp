#include "proxy/redis/blocking/blocking.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_request.h"
#include "consensus/base/text.h"
#include "proxy/redis/blocking/blocking_timeouts.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

using session::BlockedCommand;
using wire::CommandSpec;
using wire::RedisCommand;

DispatchResult Blocking::block(const Command& command) {
  Session& session = command.session;
  if (session.input_ended && !session.is_half_closed()) {
    session.closing = true;
    return kDone;
  }
  if (relay_.pools[session.pool].plan->is_quorum()) return pops_.block(command);
  const wire::KeyWalk keys(command.spec, command.arguments);
  // The command has no key or invalid arguments, so any server can answer.
  if (keys.empty() && !needs_default_shard(*relay_.pools[session.pool].plan, command))
    return block_on_one(command, any_to_wait_on(session));
  bool crosses = false;
  link::Backend& backend = *backend_of_keys(relay_, command, crosses);
  const bool is_from_any_key = has_trait(command.spec.id, wire::CommandTrait::kFromAnyKey);
  if ((!crosses || is_from_any_key) && pops_.needs_markers(command)) return pops_.block(command);
  const bool elsewhere = session.pin != nullptr && session.pin->backend() != backend.number();
  if (elsewhere && !session.holds_pin) {  // the replies on the old pinned link come first
    return Wait::kAnswered;
  }
  if (!crosses && !elsewhere) return block_on_one(command, backend);
  if (!is_from_any_key || session.holds_pin) {
    return replies_.refuse(session, kCrossSlot);
  }
  // Any server refuses the timeout before it reads a key.
  if (!timeout_of(command.spec.id, command.arguments))
    return block_on_one(command, any_to_wait_on(session));
  if (const auto error = error_of_pop(command.spec.id, command.arguments))
    return replies_.refuse(session, *error);
  return pops_.block(command);
}

DispatchResult Blocking::wait_for_replicas(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  PoolRuntime& pool = relay_.pools[session.pool];
  const bool on_one = pool.plan->has_one_backend();
  if (session.input_ended && (!on_one || !session.is_half_closed())) {
    session.closing = true;
    return kDone;
  }
  const auto timeout = timeout_of(command.spec.id, arguments);
  const bool is_valid = timeout && base::parse_integer<int64_t>(arguments[1]);
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  if (on_one || !is_valid) return block_on_one(command, any_to_wait_on(session));
  if (session.pin != nullptr && !session.holds_pin) return Wait::kAnswered;
  if (session.pin != nullptr) return replies_.refuse(session, kCrossSlot);
  auto blocked = std::make_unique<BlockedCommand>();
  const auto& without_slots = pool.plan->without_slots;  // these nodes may have no replicas
  for (const cluster::BackendId node : pool.plan->nodes) {
    if (std::ranges::find(without_slots, node) != without_slots.end()) continue;
    if (pool.plan->is_off_ring(node)) continue;
    blocked->backends.push_back(node);
  }
  blocked->words.assign(arguments.begin(), arguments.end());
  blocked->is_wait = true;
  blocked->least.assign(is_waitaof(arguments) ? 2 : 1, INT64_MAX);
  rounds_.begin(session, std::move(blocked), *timeout, false);
  steps_.next_of_wait(session);
  return kDone;
}

base::Instant Blocking::deadline_of(std::string_view request) const {
  wire::Request framed;
  if (!frame_again(request, framed)) return base::kNever;
  const auto lookup = wire::look_up_command(framed.arguments);
  const bool is_listed = lookup.error == wire::CommandError::kNone;
  // A server refuses an invalid timeout at once.
  const auto timeout =
      timeout_of(is_listed ? lookup.spec->id : RedisCommand::kUnknown, framed.arguments);
  if (timeout == Milliseconds::zero()) return base::kNever;
  return relay_.turn.now() + timeout.value_or(Milliseconds::zero()) + kServerLateness;
}

link::Backend& Blocking::any_to_wait_on(const Session& session) {
  if (session.holds_pin) return relay_.backends[session.pin->backend()];
  return relay_.backends.any(relay_.pools[session.pool], session);
}

DispatchResult Blocking::block_on_one(const Command& command, link::Backend& backend) {
  Session& session = command.session;
  const CommandSpec& spec = command.spec;
  if (!backend.available()) return replies_.refuse_unavailable(session, backend, true);
  if (const Stop stop = databases_.require(session, backend)) return *stop;
  std::string changed;
  if (const Stop stop = last_ids_.resolve(command, backend, changed)) return *stop;
  const OrWait<PinResult> pin = relay_.links.pin(session, backend);
  if (pin.result == PinResult::kUnavailable)
    return replies_.refuse_unavailable(session, backend, true);
  if (const Stop stop = replies_.check(session, backend, pin)) return *stop;
  unblocker_.prepare(*session.pin);
  relay_.requests.select_database(*session.pin, session.database);
  invalidations_.send_caching(session, *session.pin);
  const bool is_wait = waits_for_writes(spec, command.arguments);
  if (is_wait) marks_.send(session);
  const base::Instant until = deadline_of(command.raw);
  const bool is_write = !spec.flags.has(wire::CommandFlag::kReadonly) && !is_wait;
  if (!command.form().is_known) session.pin->sync.ran_unknown = true;
  relay_.requests.forward_blocking(session, changed.empty() ? command.raw : changed,
                                   {.is_write = is_write, .detail = session.database}, until);
  if (session.has_left) unblocker_.stop_waiting(session);
  return kDone;
}

}  // namespace quorate::redis
