// CacheSymptoms: the recent signs that the leases or the near cache of one pool do not work as the
// operator expects. WorkerSymptoms has one for each such pool. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "proxy/control/metrics/policy_counts.h"

namespace quorate::control {

class CacheSymptoms {
 public:
  static constexpr uint64_t kFillWindowMs = 30'000;
  static constexpr uint64_t kTrackingKeptMs = 10'000;

  /// The fills of one prefix in the last kFillWindowMs.
  struct Fills {
    std::string prefix;
    uint64_t count = 0;  ///< those with the outcome that was asked for
    uint64_t all = 0;
  };

  /// Takes the counts since the start, about once a second.
  void on_counts(PolicyCounts counts, uint64_t now_ms);

  /// Returns the prefixes with too many fills of this outcome, the worst first.
  /// REQUIRES: `outcome` is kUnleased or kShort.
  std::vector<Fills> prefixes_with(link::FillOutcome outcome) const;
  /// These two return the time of the last sign, or 0 if none is recent.
  uint64_t tracking_client_ms() const { return tracking_client_ms_; }
  uint64_t tracking_refused_ms() const { return tracking_refused_ms_; }

 private:
  struct Reading {
    uint64_t time_ms = 0;
    PolicyCounts counts{};
  };

  std::deque<Reading> readings_{Reading{}};  // the first one is before the window
  uint64_t tracking_client_ms_ = 0;
  uint64_t tracking_refused_ms_ = 0;
};

}  // namespace quorate::control
