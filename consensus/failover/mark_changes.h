// MarkChanges: counts how often somebody has changed a mark. One change may be an accident, such as
// a script's FLUSHALL. Repeated changes are an incident.
#pragma once

#include <array>
#include <chrono>

#include "consensus/base/time.h"

namespace quorate::failover {

class MarkChanges {
 public:
  void note(base::Instant now) { times_ = {times_[1], times_[2], now}; }

  /// Returns true after three changes within a minute, until ten seconds pass without one.
  bool are_repeated(base::Instant now) const {
    return times_.front() != base::kNever &&
           times_.back() - times_.front() <= std::chrono::minutes(1) &&
           now - times_.back() < std::chrono::seconds(10);
  }

 private:
  std::array<base::Instant, 3> times_{base::kNever, base::kNever, base::kNever};  // the newest last
};

}  // namespace quorate::failover
