#include "proxy/quorum/transactions/two_phase_commit.h"

#include "proxy/quorum/limits.h"

namespace quorate::quorum {

TwoPhaseCommit::TwoPhaseCommit(const Context& context, Output& output, Counters& counters,
                               Operations& operations, Timers& timers, const Servers& servers,
                               const SlotOwnership& slots, OwnerRouter& router)
    : context_(context),
      operations_(operations),
      steps_(context, operations, timers),
      reply_budget_(context.options().value_bytes),
      record_keys_(context, slots, steps_),
      lock_waits_({context, counters, operations, timers, slots, router, steps_}),
      coordinator_({context, counters, operations, slots, router, record_keys_, preparer_}),
      committer_({context, output, counters, operations, steps_, record_keys_, coordinator_}),
      preparer_({context, output, servers, steps_, reply_budget_, record_keys_, committer_,
                 coordinator_}) {}

bool TwoPhaseCommit::execute(Operation& operation) {
  const Step& step = operation.command.step();
  if (operation.command.has_several_keys()) {
    coordinator_.admit(operation);
  } else if (step.kind == Step::Kind::kAsk) {
    operations_.end_with(operation, End::kSucceeded,
                         record_keys_.is_over(step.transaction) ? ":1\r\n" : ":0\r\n");
  } else if (operation.key->is_private) {
    operations_.join_queue(operation);
  } else {
    return false;
  }
  return true;
}

void TwoPhaseCommit::advance() {
  operations_.visit_step_results([&](const StepResult& result) {
    switch (result.step->command.step().kind) {
      case Step::Kind::kRead:
      case Step::Kind::kLock: return preparer_.on_result(result);
      case Step::Kind::kAsk: return lock_waits_.on_asked(result);
      default: return committer_.on_result(result);
    }
  });
  committer_.release_records();
  coordinator_.begin_attempts();
  keep_ticking();
}

void TwoPhaseCommit::on_time() {
  if (tick_at_ > context_.now()) return;
  tick_at_ = base::kNever;
  coordinator_.on_tick();
  preparer_.on_tick();
  committer_.on_tick();
  record_keys_.on_tick();
  committer_.release_records();
  keep_ticking();
}

void TwoPhaseCommit::keep_ticking() {
  if (tick_at_ != base::kNever || (coordinator_.is_idle() && committer_.is_idle())) return;
  tick_at_ = context_.now() + limits::kRetryDelay;
}

}  // namespace quorate::quorum
