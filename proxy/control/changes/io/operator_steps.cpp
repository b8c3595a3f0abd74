#include "proxy/control/changes/io/operator_steps.h"

#include <chrono>
#include <utility>

#include "proxy/common/timer.h"
#include "proxy/control/changes/io/outcome_page.h"

namespace quorate::control {

namespace {

constexpr int kStepAttempts = 50;
constexpr std::chrono::milliseconds kStepPause{100};
constexpr int kMapPolls = 600;
constexpr std::chrono::milliseconds kMapPause{5};

}  // namespace

void OperatorSteps::carry_out(OperatorCommand command, Answer answer) {
  if (command.dry_run)
    return answer(200, outcome_json(command, admin::CommandOutcome::kPlanned, {}));
  // A command has no steps if the change is already made or in progress.
  if (command.steps.empty())
    return answer(200, outcome_json(command, admin::CommandOutcome::kDone, {}));
  send_step({.command = std::move(command), .next = 0, .attempts = 0, .answer = std::move(answer)});
}

void OperatorSteps::send_step(Progress progress) {
  if (phase_ == Phase::kStopping) return;
  const group::Request request = progress.command.steps[progress.next];
  membership_.request(request, [this, sent = std::move(progress)](const group::Outcome& outcome) {
    on_outcome(sent, outcome);
  });
}

void OperatorSteps::on_outcome(Progress progress, const group::Outcome& outcome) {
  if (std::holds_alternative<group::Done>(outcome)) {
    progress.attempts = 0;
    if (++progress.next < progress.command.steps.size()) return send_step(std::move(progress));
  } else if (std::holds_alternative<group::Refused>(outcome) && progress.next > 0 &&
             ++progress.attempts < kStepAttempts) {
    return common::call_later(loop_, kStepPause,
                              [this, retry = std::move(progress)] { send_step(retry); });
  }
  answer_once_applied(std::move(progress), outcome, kMapPolls);
}

void OperatorSteps::answer_once_applied(Progress progress, const group::Outcome& outcome,
                                        int polls_left) {
  const auto* done = std::get_if<group::Done>(&outcome);
  if (done != nullptr && polls_left > 0 && phase_ != Phase::kStopping &&
      membership_.map()->index < done->index) {
    return common::call_later(loop_, kMapPause,
                              [this, waiting = std::move(progress), outcome, polls_left] {
                                answer_once_applied(waiting, outcome, polls_left - 1);
                              });
  }
  const auto [status, text] = page_of(progress.command, outcome);
  progress.answer(status, done == nullptr && progress.next > 0 ? as_partly_done(text) : text);
}

}  // namespace quorate::control
