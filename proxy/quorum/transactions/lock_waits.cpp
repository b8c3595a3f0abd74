#include "proxy/quorum/transactions/lock_waits.h"

#include <algorithm>

#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/ownership/owner_router.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/reads/agreement.h"
#include "proxy/quorum/transactions/record_key_table.h"

namespace quorate::quorum {

bool LockWaits::blocks(Operation& operation, const TransactionId& holder) {
  if (may_pass_lock(operation, holder)) return false;
  ++counters_.lock_waits;
  operations_.set_executing(operation, false);  // a proxy that stops does not wait for the lock
  operation.enter<Blocked>() = {holder, context_.now(), context_.now()};
  timers_.retry_later(operation);
  operations_.wake(*operation.key);  // the step that ends the lock may be in the queue already
  return true;
}

void LockWaits::on_retry(Operation& operation) {
  if (slots_.is_term_over(operation) || context_.is_leaving()) return router_.route(operation);
  Blocked& blocked = operation.as<Blocked>();
  if (context_.now() >= blocked.asks_at) {
    blocked.asks_at =
        context_.now() +
        std::min<base::Duration>((context_.now() - blocked.since) / 2, limits::kLongestAskPause);
    ask_about(operation.key->name, blocked.holder);
  }
  timers_.retry_later(operation);
}

void LockWaits::on_asked(const StepResult& result) {
  const redis::QuorumCommand& ask = result.step->command;
  const bool is_about_lock = ask.step().transaction.term != base::Term{};
  if (is_about_lock && result.end == End::kSucceeded && result.reply == ":1\r\n") {
    steps_.unlock(ask.arguments()[1], ask.step().transaction);
  }
}

void LockWaits::ask_about(std::string_view key, const TransactionId& holder) {
  if (mutated(Mutation::kBreakLockWithoutAsking)) return steps_.unlock(key, holder);
  if (operations_.count(Origin::kStep) >= limits::kStepsWithAsks) return;  // it is asked again
  steps_.start(redis::QuorumCommand::make_step({Step::Kind::kAsk, holder},
                                               {RecordKey::of(holder).key(), key}));
}

void LockWaits::ask_about_record(std::string_view key) {
  if (const auto record_key = RecordKey::of_key(key)) ask_about(key, record_key->id());
}

}  // namespace quorate::quorum
