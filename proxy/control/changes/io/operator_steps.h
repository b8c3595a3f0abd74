// OperatorSteps: sends the steps of an operator's command to the group, one after the other.
//
// The group may refuse a later step for a moment: for example, a removed member stays in the group
// until all members know of the removal. So a refused step is retried, except for the first step.
// The answer waits until this proxy has applied the change, because the operator's next command is
// planned from this proxy's map. After about 3 s it is sent anyway: the change is committed.
//
// Runs on the control loop. Called by ChangeApi.
#pragma once

#include <uv.h>

#include <functional>
#include <string>

#include "proxy/control/changes/operator_command.h"
#include "proxy/control/phase.h"
#include "proxy/member/membership.h"

namespace quorate::control {

class OperatorSteps {
 public:
  using Answer = std::function<void(int status, std::string json)>;

  /// All arguments must outlive this object, which must live until the loop has ended.
  OperatorSteps(uv_loop_t* loop, const Phase& phase, member::Membership& membership)
      : loop_(loop), phase_(phase), membership_(membership) {}

  /// Calls `answer` once, unless the process stops first. A dry run sends nothing to the group.
  void carry_out(OperatorCommand command, Answer answer);

 private:
  struct Progress {
    OperatorCommand command;
    size_t next = 0;   ///< index into command.steps
    int attempts = 0;  ///< refusals of the next step so far
    Answer answer;
  };

  void send_step(Progress progress);
  void on_outcome(Progress progress, const group::Outcome& outcome);
  void answer_once_applied(Progress progress, const group::Outcome& outcome, int polls_left);

  uv_loop_t* loop_;
  const Phase& phase_;
  member::Membership& membership_;
};

}  // namespace quorate::control
