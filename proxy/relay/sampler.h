// Sampler: chooses the commands of one pool whose latency, name and key are recorded.
//
// The first kBurst commands are all chosen. Under more load the gaps between samples grow, until
// about kPerSecond commands are chosen each second. The gaps are random, so that no pattern in the
// traffic can match them. A sample's weight is the length of its gap.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "consensus/base/random.h"
#include "consensus/base/time.h"

namespace quorate::relay {

class Sampler {
 public:
  /// Returns true if the next command needs a call of choose(). This is the cost of most commands.
  [[gnu::always_inline]] bool count_down() { return --countdown_ == 0; }

  /// Returns the command's weight, or 0 if the command is no sample. With `sees_all`, count_down()
  /// returns true for the next command, too.
  uint16_t choose(base::Instant now, base::Random& random, bool sees_all) {
    uint16_t weight = 0;
    if (rest_ == 0) {
      cool_down(now);
      heat_ = std::min(heat_ + 1, kMaxHeat);
      rest_ = static_cast<uint32_t>(1 + random.below(longest_gap()));
      weight = std::exchange(gap_, static_cast<uint16_t>(rest_));
    }
    countdown_ = sees_all ? 1 : rest_;
    rest_ -= countdown_;
    return weight;
  }
  /// Makes the next command the sample, because the chosen bytes were no whole command.
  void put_back(uint16_t weight) {
    if (weight == 0) return stop_at_next(rest_ + countdown_);
    --heat_;
    gap_ = weight;
    stop_at_next(0);
  }
  /// Makes count_down() return true for the next command. The next sample stays the same.
  void see_next() { stop_at_next(rest_ + countdown_ - 1); }
  /// Ends a gap that is too long because the load has fallen. The caller repeats it each second.
  void on_time(base::Instant now) {
    cool_down(now);
    if (heat_ > kBurst) return;
    gap_ = 1;
    stop_at_next(0);
  }

 private:
  static constexpr int64_t kBurst = 128;
  static constexpr int64_t kPerSecond = 64;
  static constexpr int64_t kSamplesPerDoubling = 8;
  static constexpr int64_t kMaxHeat = kBurst + 10 * kSamplesPerDoubling;

  uint64_t longest_gap() const {
    return uint64_t{1} << (std::max<int64_t>(heat_ - kBurst, 0) / kSamplesPerDoubling);
  }
  void stop_at_next(uint32_t rest) {
    countdown_ = 1;
    rest_ = rest;
  }
  void cool_down(base::Instant now) {
    constexpr base::Duration kStep = base::Duration(std::chrono::seconds(1)) / kPerSecond;
    const int64_t steps = (now - cooled_) / kStep;
    cooled_ += steps * kStep;
    heat_ = std::max<int64_t>(heat_ - steps, 0);
  }

  uint32_t countdown_ = 1;
  uint32_t rest_ = 0;  // commands between the end of the countdown and the next sample
  uint16_t gap_ = 1;   // the next sample's weight
  int64_t heat_ = 0;   // recent samples; kPerSecond are forgotten each second
  base::Instant cooled_{};
};

}  // namespace quorate::relay
