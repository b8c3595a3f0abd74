#include "proxy/drill/plan/runner.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace quorate::drill {

Runner::Runner(const Scenario& scenario, base::Duration recovery)
    : steps_(scenario.steps), warm_up_(scenario.warm_up), recovery_(recovery) {}

Runner::Action Runner::next(base::Instant now) {
  const bool is_due = stop_ != Stop::kNone || now >= deadline_;
  switch (phase_) {
    case Phase::kWarmUp: return is_due ? begin_or_finish(0) : Action::kWait;
    case Phase::kStep:
      if (!is_due) return Action::kWait;
      phase_ = Phase::kEnding;
      return Action::kEndStep;
    case Phase::kRecovery: return recover(now);
    case Phase::kDone: return Action::kFinish;
    case Phase::kBeginning:
    case Phase::kEnding: break;
  }
  return Action::kWait;
}

void Runner::began(base::Instant now, bool touched) {
  if (!touched) return ended(now);
  phase_ = Phase::kStep;
  deadline_ = now + steps_[step_].fault.length;
}

void Runner::ended(base::Instant now) {
  if (phase_ == Phase::kEnding && steps_[step_].kind != Step::Kind::kPause) {
    fault_ended_ = now;
    healthy_since_.reset();
    is_steady_ = false;
  }
  phase_ = Phase::kRecovery;
  deadline_ = fault_ended_ == base::kNever ? now : fault_ended_ + recovery_;
}

bool Runner::watches_recovery() const {
  const bool is_quiet = phase_ == Phase::kRecovery || steps_[step_].kind == Step::Kind::kPause;
  return is_quiet && !is_steady_ && fault_ended_ != base::kNever;
}

void Runner::on_health_poll(bool healthy, base::Instant time) {
  if (!watches_recovery() || time < fault_ended_) return;
  if (!healthy) return healthy_since_.reset();
  if (!healthy_since_) healthy_since_ = time;
  is_steady_ = time - *healthy_since_ >= kSteadyTime;
}

void Runner::stop(Stop kind, std::string reason, base::Instant now) {
  if (kind == Stop::kRequest) latest_finish_ = std::min(latest_finish_, now + kRecoveryAfterStop);
  if (stop_ != Stop::kNone) return;
  stop_ = kind;
  reason_ = std::move(reason);
}

Runner::Action Runner::begin_or_finish(size_t step) {
  if (stop_ != Stop::kNone || step == steps_.size()) {
    phase_ = Phase::kDone;
    return Action::kFinish;
  }
  step_ = step;
  phase_ = Phase::kBeginning;
  return Action::kBeginStep;
}

Runner::Action Runner::recover(base::Instant now) {
  const bool goes_on = stop_ == Stop::kNone && step_ + 1 < steps_.size();
  const bool skips = !steps_[step_].waits_until_healthy || steps_[step_].kind == Step::Kind::kPause;
  if (is_steady_ || fault_ended_ == base::kNever || (goes_on && skips)) {
    return begin_or_finish(step_ + 1);
  }
  // A fleet that became healthy just in time may still show that it stays so.
  const base::Instant last = healthy_since_ ? deadline_ + 2 * kSteadyTime : deadline_;
  if (!hurries_ && now < std::min(last, latest_finish_)) return Action::kWait;
  if (has_fault_after(step_)) {
    stop(Stop::kLimit,
         fmt::format("the fleet was not healthy again {} after step {}", written_time(recovery_),
                     step_ + 1),
         now);
  }
  return begin_or_finish(steps_.size());
}

bool Runner::has_fault_after(size_t step) const {
  return std::any_of(steps_.begin() + static_cast<ptrdiff_t>(step) + 1, steps_.end(),
                     [](const Step& one) { return one.kind != Step::Kind::kPause; });
}

}  // namespace quorate::drill
