// PoolRelease: takes `quorate pool release` through the stages of release_plan.h, one pool at a
// time. The work goes on if the command line has gone. Runs on the control loop. Called by
// ChangeApi.
#pragma once

#include <uv.h>

#include <atomic>

#include "proxy/control/changes/io/operator_steps.h"
#include "proxy/control/release/release_plan.h"

namespace quorate::control {

class PoolRelease {
 public:
  /// `steps` must outlive this object, which must live until the loop has ended.
  PoolRelease(uv_loop_t* loop, OperatorSteps& steps) : loop_(loop), steps_(steps) {}

  /// Calls `answer` once, unless the process stops first.
  void run(ReleasePlan plan, OperatorSteps::Answer answer);
  void close() { is_closed_ = true; }

 private:
  /// Visits the servers on a thread. begin() follows a check, and end() a change.
  void at_servers(bool changes);
  void begin(const ReleaseReport& check);
  void end(const ReleaseReport& report);
  void reply(int status, std::string json);

  uv_loop_t* loop_;
  OperatorSteps& steps_;
  ReleasePlan plan_;  ///< does not change while a thread reads it
  ReleaseReport check_;
  OperatorSteps::Answer answer_;  ///< set while a release runs
  std::atomic<bool> is_closed_{false};
};

}  // namespace quorate::control
