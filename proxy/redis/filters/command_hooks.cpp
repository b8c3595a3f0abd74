#include "proxy/redis/filters/command_hooks.h"

#include <algorithm>

namespace quorate::redis {

uint32_t next_index_in(const session::Transaction& transaction) {
  using Own = session::Transaction::Own;
  const auto own = std::ranges::count(transaction.own, Own::Kind::kCommand, &Own::kind);
  return static_cast<uint32_t>(transaction.queue_length - static_cast<size_t>(own));
}

bool ExecHooks::is_needed(const PoolPlan& pool) const {
  return relay_.values.any_target(pool, &PoolPlan::has_policies);
}

DispatchResult ExecHooks::run(const Command& command, const Next& next) {
  Session& session = command.session;
  session::ReplyHooks* hooks = session.hooks.get();
  if (hooks == nullptr) return next(command);
  if (command.spec.id == wire::RedisCommand::kMulti && !in_multi(session))
    hooks->clear_exec_notes();
  if (command.spec.id != wire::RedisCommand::kExec) return next(command);

  const uint32_t slot = session.slots.next();
  const size_t added = hooks->add_exec_notes(slot);
  const DispatchResult progress = next(command);
  for (size_t i = 0; i < added && session.slots.next() == slot; ++i) hooks->remove_last(slot);
  if (progress.is_done()) hooks->clear_exec_notes();
  return progress;
}

}  // namespace quorate::redis
