// CanaryStats: counts the canaries' commands: outcomes, errors by kind, latencies over time, and
// the longest pause. Its size is bounded: when it has too many intervals, they become twice as
// long.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "proxy/drill/canary/canary_results.h"
#include "proxy/drill/canary/operation.h"

namespace quorate::canary {

class CanaryStats {
 public:
  /// `start_ms` is the time of `start` in ms since 1970.
  CanaryStats(base::Instant start, int64_t start_ms) : start_(start), start_ms_(start_ms) {}

  void on_reply(const Operation& operation, const Reply& reply, base::Instant now);
  void on_pause(base::Instant began, base::Instant ended);

  int64_t wall_ms(base::Instant when) const;
  void add_to(drill::CanaryResults& results) const;

 private:
  struct Interval {
    uint32_t errors = 0;
    uint32_t unknown = 0;
    std::map<uint32_t, uint32_t> latencies;  ///< commands by microseconds, to two digits
  };

  Interval& interval_at(base::Instant now);

  base::Instant start_;
  int64_t start_ms_;
  base::Duration step_ = std::chrono::milliseconds(250);
  std::vector<Interval> intervals_;
  std::map<std::string, uint64_t> errors_by_kind_;
  uint64_t acknowledged_ = 0;
  base::Duration longest_pause_{};
  base::Instant longest_pause_began_{};
};

}  // namespace quorate::canary
