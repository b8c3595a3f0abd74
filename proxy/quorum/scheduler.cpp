#include "proxy/quorum/scheduler.h"

#include <algorithm>

#include "consensus/base/version.h"
#include "proxy/quorum/byzantine/unconfirmed_terms.h"
#include "proxy/quorum/group_commit/group_commit.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/owner_router.h"
#include "proxy/quorum/ownership/slot_handover.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/proposer.h"
#include "proxy/quorum/reads/direct_reader.h"
#include "proxy/quorum/reads/owner_reader.h"
#include "proxy/quorum/repair/key_checker.h"
#include "proxy/quorum/timers.h"
#include "proxy/quorum/transactions/two_phase_commit.h"

namespace quorate::quorum {

void Scheduler::run_queues() {
  do {
    operations_.visit_woken_keys([this](Key& key) { run_queue(key); });
    if (!transactions_.has_work()) [[likely]]
      return;
    transactions_.advance();
  } while (operations_.has_woken_keys());
}

void Scheduler::run_deadlines(bool all) {
  const auto deadline = [this](Operation& operation) { on_deadline(operation); };
  // A write on its way keeps its usual deadline: other members of its group may have that time.
  while (Operation* overdue = timers_.take_overdue()) {
    if (!may_be_applied(*overdue)) on_deadline(*overdue);
  }
  timers_.run(Timer::kForwardedDeadline, deadline, all);
  timers_.run(Timer::kClientDeadline, deadline, all);
}

void Scheduler::on_time() {
  // Deadlines run first: a retry of an overdue operation could make its outcome unknown.
  run_deadlines(false);
  const auto hedge = [this](Operation& operation) { on_hedge(operation); };
  timers_.run(Timer::kHedge, hedge);
  timers_.run(Timer::kSweepTimeout, hedge);
  timers_.run(Timer::kRetry, [this](Operation& operation) { on_retry(operation); });
  timers_.run(Timer::kCommitDelay, [this](Operation& group) { operations_.finish(group); });
  timers_.run(Timer::kNoRoom, [this](Operation& operation) { router_.route(operation); });
}

void Scheduler::run_queue(Key& key) {
  while (key.first != nullptr) {
    Operation& front = *key.first;
    if (front.is<Ready>()) {
      if (!front.caller.is_answered) {
        const base::Version version = front.as<Ready>().found.version;
        // A read must not return an older state than the reads before it. A restarted read began
        // after they ended, so it cannot be older, whatever watermark a server reported to them.
        const bool overtaken =
            front.direct.must_restart || (version < key.newest_read && !front.direct.was_restarted);
        if (overtaken && !mutated(Mutation::kReadsOutOfOrder)) {
          front.direct.must_restart = false;
          front.direct.was_restarted = true;
          direct_reader_.start(front);
          continue;
        }
        key.newest_read = std::max(key.newest_read, version);
        ++counters_.direct_reads;
        operations_.succeed_direct_read(front);
      }
      operations_.pop_front(key);
      continue;
    }
    if (front.is<Inconclusive>() && !key.is_exclusive) {
      start_first(key);
      continue;
    }
    if (!key.may_have_steps || !serve_waiting_steps(key)) break;
  }
  while (key.unstarted != nullptr) {
    Operation& next = *key.unstarted;
    if (next.is<Ready>()) {  // the operation has ended before its turn
      operations_.drop_unstarted(key);
      continue;
    }
    const bool overtakes = key.is_exclusive && !mutated(Mutation::kReadOvertakesWrite);
    if (DirectReader::can_read(next) && !overtakes) {
      key.unstarted = next.next;
      direct_reader_.start(next);
      continue;
    }
    if (key.is_exclusive || &next != key.first) break;
    key.unstarted = next.next;
    start_first(key);
    break;
  }
  const bool again = key.first != nullptr && key.first->is<Ready>();
  if (again) operations_.wake(key);
}

bool Scheduler::serve_waiting_steps(Key& key) {
  if (key.first->is<Blocked>()) return operations_.let_step_pass(key);
  if (!key.first->is<Forwarded>()) return false;
  // The slot has another owner now. There the first operation may be waiting for these steps.
  while (Operation* step = operations_.set_step_aside(key)) router_.route_later(*step);
  return false;
}

void Scheduler::start_first(Key& key) {
  key.is_exclusive = true;
  Operation& first = *key.first;
  if (!operations_.is_too_late(first)) [[likely]]
    return start_exclusive(groups_.form(first));
  operations_.fail(first, "TRYAGAIN the command has waited too long behind others on this key");
  operations_.finish(first);
}

void Scheduler::start_exclusive(Operation& operation) {
  if (operation.is_sweep()) return checker_.start(operation);
  if (operation.command.has_several_keys()) return transactions_.coordinator().start(operation);
  router_.route(operation);
}

void Scheduler::on_hedge(Operation& operation) {
  if (operation.is<Reading>()) return direct_reader_.on_hedge(operation);
  if (operation.is<OwnerReading>()) owner_reader_.on_hedge(operation);
}

void Scheduler::on_retry(Operation& operation) {
  operation.is_retry_armed = false;
  if (operation.is<OwnerReading>() && !operation.is_sweep() && owner_reader_.ask_again(operation))
    return;
  if (operation.is<Proposing>() || operation.is<OwnerReading>()) {
    terms_.outbid(operation.key->slot, true);
  }
  if (operation.is<Proposing>()) return proposer_.retry(operation);
  if (operation.is<Blocked>()) return transactions_.lock_waits().on_retry(operation);
  if (operation.is<OwnerReading>() && !operation.is_sweep()) return router_.run_here(operation);
  if (operation.is<OwnerReading>() || operation.is<Routing>()) start_exclusive(operation);
}

void Scheduler::on_deadline(Operation& operation) {
  if (operation.caller.is_answered) return;
  if (operation.is<Grouped>()) {
    if (groups_.on_deadline(operation)) on_deadline(*operation.as<Grouped>().group);
    if (operation.caller.is_answered) return;
  }
  if (operation.attempt.is_withdrawing_command) return operations_.answer_unknown(operation);
  if (operation.is<Forwarded>()) return router_.on_forward_timeout(operation);
  if (operation.is<Proposing>()) return on_proposal_deadline(operation);
  if (operation.is<Transacting>()) return transactions_.coordinator().on_deadline(operation);
  const Operation& front = *operation.key->first;
  if (front.is<Blocked>()) {
    operations_.fail(operation, "TRYAGAIN a transaction on this key is not finished");
  } else if (operation.is<Queued>() ||
             (operation.is<Inconclusive>() &&
              (&operation != &front || operation.command.is_coordinated()))) {
    operations_.fail(operation, "TRYAGAIN an earlier command on this key is not finished");
  } else if (operation.is<Routing>()) {
    operations_.fail(operation, "TRYAGAIN the slot's owner could not be reached");
  } else {
    router_.fail_without_quorum(operation);
  }
  operations_.finish(operation);
}

void Scheduler::on_proposal_deadline(Operation& operation) {
  if (operation.proposal.purpose != Purpose::kClient) {
    return operations_.fail(operation, "TRYAGAIN the slot's replicas did not answer");
  }
  if (is_certainly_unapplied(operation)) {
    router_.fail_without_quorum(operation);
    return operations_.finish(operation);
  }
  operations_.answer_unknown(operation);
  if (slots_.is_term_over(operation) || mutated(Mutation::kContinueFromOldState)) {
    return operations_.finish(operation);
  }
  handover_.offer_if_stuck(operation.key->slot);  // the operation keeps holding its key
}

}  // namespace quorate::quorum
