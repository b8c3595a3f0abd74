#include "proxy/quorum/transactions/transactions.h"

#include "proxy/quorum/limits.h"

namespace quorate::quorum {

Transactions::Transactions(const Context& context, Output& output, Counters& counters,
                           Operations& operations, Timers& timers, const Servers& servers,
                           const Slots& slots, Router& router)
    : context_(context),
      operations_(operations),
      steps_(context, operations, timers),
      reply_room_(context.options().value_bytes),
      lanes_(context, slots, steps_),
      lock_waits_(context, counters, operations, timers, slots, router, steps_),
      home_(context, counters, operations, slots, router, lanes_, preparer_),
      committer_(context, output, counters, operations, steps_, lanes_, home_),
      preparer_(context, output, servers, steps_, reply_room_, lanes_, committer_, home_) {}

bool Transactions::execute(Operation& operation) {
  const Step& step = operation.command.step();
  if (operation.command.has_several_keys()) {
    home_.admit(operation);
  } else if (step.kind == Step::Kind::kAsk) {
    operations_.end_with(operation, End::kSucceeded,
                         lanes_.is_over(step.transaction) ? ":1\r\n" : ":0\r\n");
  } else if (operation.key->is_private) {
    operations_.join_queue(operation);
  } else {
    return false;
  }
  return true;
}

void Transactions::advance() {
  operations_.visit_step_results([&](const StepResult& result) {
    switch (result.step->command.step().kind) {
      case Step::Kind::kLook:
      case Step::Kind::kLock: return preparer_.on_result(result);
      case Step::Kind::kAsk: return lock_waits_.on_asked(result);
      default: return committer_.on_result(result);
    }
  });
  committer_.release_records();
  home_.begin_attempts();
  keep_ticking();
}

void Transactions::on_time() {
  if (tick_at_ > context_.now()) return;
  tick_at_ = base::kNever;
  home_.on_tick();
  preparer_.on_tick();
  committer_.on_tick();
  lanes_.on_tick();
  committer_.release_records();
  keep_ticking();
}

void Transactions::keep_ticking() {
  if (tick_at_ != base::kNever || (home_.is_idle() && committer_.is_idle())) return;
  tick_at_ = context_.now() + limits::kRetryDelay;
}

}  // namespace quorate::quorum
