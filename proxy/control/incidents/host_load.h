// HostLoad: notices a host whose run queue is long. The scheduler favours a thread that mostly
// sleeps, so the control thread then runs only a few milliseconds late, and group::LocalHealth sees
// nothing. But each command waits as long at every hop. The class is pure.
#pragma once

#include <algorithm>
#include <chrono>

#include "consensus/base/time.h"

namespace quorate::control {

class HostLoad {
 public:
  /// Must be called at each tick, with the delay of that timer. `threads_per_core` returns
  /// the host's runnable threads for each core; it is called only while the timer is late.
  void on_tick(base::Duration delay, auto threads_per_core) {
    mean_delay_ += (std::min(delay, kMaxDelay) - mean_delay_) / 32;
    const bool is_crowded = mean_delay_ >= kLateMean && threads_per_core() >= kMaxThreadsPerCore;
    score_ = std::clamp(score_ + (is_crowded ? 1 : -1), 0, kMaxScore);
    is_overloaded_ = score_ == kMaxScore || (is_overloaded_ && score_ > 0);
  }

  bool is_overloaded() const { return is_overloaded_; }

 private:
  static constexpr base::Duration kLateMean = std::chrono::milliseconds(1);
  static constexpr base::Duration kMaxDelay = std::chrono::milliseconds(50);
  static constexpr double kMaxThreadsPerCore = 8;
  static constexpr int kMaxScore = 50;  // in ticks: 5 s at a member, and longer at an observer

  base::Duration mean_delay_{};
  int score_ = 0;
  bool is_overloaded_ = false;
};

}  // namespace quorate::control
