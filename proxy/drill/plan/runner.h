// Runner: decides when each step of a drill begins and ends. Pure: the caller carries out each
// action, and asks again.
//
//   warm-up ─► begin ─► step ─► end ─► recovery ─► … the next step … ─► finish
//
// Invariant: each kBeginStep is followed by a kEndStep before kFinish, whatever stops the drill. So
// an `undo` also follows a `run` that has failed.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/drill/plan/scenario.h"

namespace quorate::drill {

/// The fleet must look healthy for this long, because an ejection may follow the end of a short
/// fault.
inline constexpr base::Duration kSteadyTime = std::chrono::seconds(1);
/// The longest wait for the recovery once somebody has asked the drill to end.
inline constexpr base::Duration kRecoveryAfterStop = std::chrono::seconds(10);

class Runner {
 public:
  enum class Phase : uint8_t { kWarmUp, kBeginning, kStep, kEnding, kRecovery, kDone };
  enum class Action : uint8_t { kWait, kBeginStep, kEndStep, kFinish };
  enum class Stop : uint8_t {
    kNone,
    kLimit,    ///< an abort condition is met, or the fleet has not recovered between two steps
    kFailure,  ///< a step was refused, or its command has failed
    kRequest,  ///< a signal, or `drill stop`
  };

  /// `recovery` bounds each wait until all is healthy again. REQUIRES: the scenario has steps.
  Runner(const Scenario& scenario, base::Duration recovery);

  /// Begins the warm-up.
  void start(base::Instant now) { deadline_ = now + warm_up_; }
  /// Returns what to do now. The caller answers kBeginStep with began(), and kEndStep with ended().
  Action next(base::Instant now);
  /// The step's time counts from `now`. With `touched` false, the step has certainly done nothing.
  void began(base::Instant now, bool touched = true);
  void ended(base::Instant now);
  /// Tells whether the fleet was healthy at a poll that ended at `time`.
  void on_health_poll(bool healthy, base::Instant time);
  /// Ends the step that runs, and leaves out the others. The first reason is kept.
  void stop(Stop kind, std::string reason, base::Instant now);
  /// Gives up the wait for the recovery.
  void hurry() { hurries_ = true; }

  Phase phase() const { return phase_; }
  size_t step() const { return step_; }
  /// Returns the end of the warm-up, of the step, or of the wait for the recovery.
  base::Instant deadline() const { return deadline_; }
  /// Returns true while polls of the fleet are wanted.
  bool watches_recovery() const;
  Stop stopped() const { return stop_; }
  const std::string& reason() const { return reason_; }
  /// Returns since when all is healthy after the last fault, or nullopt if that was not seen.
  std::optional<base::Instant> healthy_since() const {
    return is_steady_ ? healthy_since_ : std::nullopt;
  }

 private:
  Action begin_or_finish(size_t step);
  Action recover(base::Instant now);
  bool has_fault_after(size_t step) const;

  std::vector<Step> steps_;
  base::Duration warm_up_;
  base::Duration recovery_;
  Phase phase_ = Phase::kWarmUp;
  size_t step_ = 0;
  base::Instant deadline_ = base::kNever;
  Stop stop_ = Stop::kNone;
  std::string reason_;
  base::Instant latest_finish_ = base::kNever;
  bool hurries_ = false;
  base::Instant fault_ended_ = base::kNever;
  std::optional<base::Instant> healthy_since_;
  bool is_steady_ = false;
};

}  // namespace quorate::drill
