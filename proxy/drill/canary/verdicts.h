// Verdicts: the sum of the check results of many keys. Its size is bounded.
#pragma once

#include "proxy/drill/canary/canary_results.h"
#include "proxy/drill/canary/canary_stats.h"
#include "proxy/drill/canary/key_tracker.h"
#include "proxy/drill/canary/operation.h"

namespace quorate::canary {

struct TrackedKey {
  Key key;
  base::Instant created{};
  KeyTracker tracker;
};

class Verdicts {
 public:
  /// Adds the writes of a key. Without `is_checked`, those that are not proven lost are unchecked.
  void add(const TrackedKey& tracked, bool is_checked, const WorkloadOptions& options,
           const CanaryStats& stats);
  /// Searches the key's history for an order that explains it, if the options ask for that.
  void search(const TrackedKey& tracked, const WorkloadOptions& options);

  /// Returns results that have only the counts of these checks.
  drill::CanaryResults results() const;

 private:
  drill::CanaryResults sum_;
  bool has_searched_ = false;
  bool has_given_up_ = false;
};

}  // namespace quorate::canary
