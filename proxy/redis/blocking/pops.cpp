#include "proxy/redis/blocking/pops.h"

#include <memory>
#include <utility>

#include "backends/redis/quorum/waiting_command.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/common/backend_queries.h"

namespace quorate::redis {

using session::BlockedCommand;

namespace {

bool uses_queues(const BlockedCommand& blocked) { return blocked.spec != nullptr; }
bool is_polled(const BlockedCommand& blocked) {
  return !uses_queues(blocked) && blocked.pops.empty();
}

}  // namespace

bool Pops::needs_markers(const Command& command) const {
  const Session& session = command.session;
  const PoolPlan& pool = *relay_.pools[session.pool].plan;
  const wire::RedisCommand id = command.spec.id;
  const Arguments arguments = command.arguments;
  if (!pool.may_hold_replies() || is_exempt_from_acks(pool, command) ||
      id == wire::RedisCommand::kXread || !waits(id, arguments) || session.replies_off ||
      session.skip_next_reply) {
    return false;
  }
  const bool is_small = arguments.size() <= limits::kBlockingArguments &&
                        command.raw.size() <= limits::kReadBytes &&
                        queues_.has_room(arguments.size());
  return is_small && command.form().is_known && timeout_of(id, arguments) &&
         !error_of_pop(id, arguments) && !error_of_streams(id, arguments);
}

DispatchResult Pops::block(const Command& command) {
  Session& session = command.session;
  PoolRuntime& pool = relay_.pools[session.pool];
  const Arguments arguments = command.arguments;
  auto blocked = std::make_unique<BlockedCommand>();
  if (pool.plan->is_quorum()) {
    if (const auto refusal = quorum_tries_.prepare(command, *blocked))
      return replies_.refuse(session, *refusal);
  }
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  if (!pool.plan->is_quorum()) {
    for (const auto key : wire::KeyWalk(command.spec, arguments)) {
      link::Backend& backend = relay_.backends.for_key(pool, arguments[key.index]);
      if (const Stop stop = databases_.require(session, backend)) return *stop;
      blocked->keys.emplace_back(arguments[key.index]);
      blocked->first_option = key.index + 1;
      if (moves_element(command.spec.id)) break;  // the command does not wait for its destination
    }
    if (needs_markers(command)) {
      blocked->spec = &command.spec;
      blocked->ticket = relay_.facts.pop_order.take_ticket();
    }
  }
  blocked->words.assign(arguments.begin(), arguments.end());
  blocked->reads_streams = !is_waiting_pop(command.spec.id);
  const Milliseconds timeout = timeout_of(command.spec.id, arguments).value_or(Milliseconds());
  rounds_.begin(session, std::move(blocked), timeout, true);
  next(session);
  return kDone;
}

void Pops::next(Session& session) {
  const BlockedCommand& blocked = *session.blocked;
  if (uses_queues(blocked) && !session.slots.is_open(blocked.slot)) {
    rounds_.release(session);  // a try has filled the slot
    return;
  }
  if (is_polled(blocked) ? session.pin != nullptr : blocked.is_asked) return;
  if (blocked.is_cut_short()) return rounds_.end_unblocked(session);
  if (blocked.unblock == BlockedCommand::Unblock::kTimeout ||
      (blocked.rounds > 0 && relay_.turn.now() >= blocked.deadline)) {
    return rounds_.end(session, wire::null_array(is_resp3(session)));
  }
  if (blocked.is_asleep && !uses_queues(blocked)) return;
  switch (uses_queues(blocked) ? search_queues(session) : search_.advance(session)) {
    case KeySearch::Result::kTry: return send_try(session);
    case KeySearch::Result::kWait: return;
    case KeySearch::Result::kNothing: return sleep(session);
  }
}

KeySearch::Result Pops::search_queues(Session& session) {
  BlockedCommand& blocked = *session.blocked;
  if (!queues_.contains(session)) queues_.add(session);
  if (!queues_.is_checked(session)) return KeySearch::Result::kWait;
  if (queues_.lacks_answer(session)) {
    queues_.remove(session);
    relay_.primaries.schedule_soon(session);
    return KeySearch::Result::kWait;
  }
  // After the first round, PopQueues names the key of each try.
  for (; blocked.rounds == 0 && blocked.next < blocked.keys.size(); ++blocked.next) {
    // XREADGROUP creates its consumer, and may read old entries. So it always has a first try.
    if (blocked.reads_streams ? blocked.next == 0 : queues_.is_worth_a_try(session, blocked.next))
      return KeySearch::Result::kTry;
  }
  return KeySearch::Result::kNothing;
}

void Pops::send_try(Session& session) {
  const BlockedCommand& blocked = *session.blocked;
  if (is_polled(blocked)) return polls_.send_poll(session);
  if (uses_queues(blocked)) {
    if (!shard_tries_.send(session, blocked.next)) relay_.primaries.schedule_soon(session);
  } else if (!quorum_tries_.send(session) && !rounds_.end_if_left(session)) {
    waiters_.pause(session);
  }
}

void Pops::sleep(Session& session) {
  BlockedCommand& blocked = *session.blocked;
  if (rounds_.end_if_left(session)) return;
  if (!uses_queues(blocked)) return waiters_.sleep(session);
  ++blocked.rounds;
  relay_.clients.count_blocked(session, true);
  waiters_.sleep_until(session, blocked.deadline);
  queues_.sleep(session);
}

}  // namespace quorate::redis
