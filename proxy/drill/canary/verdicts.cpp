#include "proxy/drill/canary/verdicts.h"

#include <algorithm>
#include <bit>

#include "proxy/drill/canary/commands.h"

namespace quorate::canary {

namespace {

constexpr size_t kMaxNamedWrites = 100;
/// A history without unknown outcomes needs one step for each write.
constexpr uint64_t kSearchSteps = 5'000;

uint64_t number_of(Writes writes) { return static_cast<uint64_t>(std::popcount(writes)); }

}  // namespace

void Verdicts::add(const TrackedKey& tracked, bool is_checked, const WorkloadOptions& options,
                   const CanaryStats& stats) {
  const KeyTracker& tracker = tracked.tracker;
  sum_.lost += number_of(tracker.lost());
  sum_.missed += number_of(tracker.missed());
  if (!is_checked)
    sum_.unchecked += number_of(tracker.acknowledged() & ~tracker.lost() & ~tracker.missed());
  sum_.stale_reads += tracker.stale_reads();
  sum_.unexpected += tracker.unexpected();
  sum_.wrong_replies += tracker.wrong_replies();
  for (Writes rest = tracker.lost(); rest != 0 && sum_.lost_writes.size() < kMaxNamedWrites;
       rest &= rest - 1) {
    const auto write = static_cast<uint32_t>(std::countr_zero(rest));
    sum_.lost_writes.push_back({tracked.key.name,
                                describe_write(options.protocol, tracked.key, write),
                                stats.wall_ms(tracker.acknowledged_at(write))});
  }
  // These are violations, whatever the search has found in the part of the history that it saw.
  if (!options.checks_linearizability || !sum_.violation.empty()) return;
  if (tracker.has_foreign_value()) {
    sum_.violation = tracked.key.name + ": a read found a value that no canary wrote";
  } else if (tracker.lost() != 0) {
    sum_.violation = tracked.key.name + ": an acknowledged write is missing";
  } else if (tracker.stale_reads() != 0) {
    sum_.violation = tracked.key.name + ": a read missed a write that was acknowledged before it";
  } else if (tracker.unexpected() != 0) {
    sum_.violation = tracked.key.name + ": a write took effect twice, or although it had failed";
  }
}

void Verdicts::search(const TrackedKey& tracked, const WorkloadOptions& options) {
  // A history cannot show a foreign value. add() reports that one.
  if (!options.checks_linearizability || !sum_.violation.empty() ||
      tracked.tracker.was_forgotten() || tracked.tracker.has_foreign_value()) {
    return;
  }
  const History history = tracked.tracker.history(tracked.created);
  if (history.size() == 0) return;
  const std::optional<bool> is_linearizable = history.is_linearizable(kSearchSteps);
  has_searched_ = true;
  has_given_up_ = has_given_up_ || !is_linearizable.has_value();
  if (is_linearizable == false) {
    sum_.violation =
        tracked.key.name + ": no order of the commands explains their replies" + history.describe();
  }
}

drill::CanaryResults Verdicts::results() const {
  drill::CanaryResults results = sum_;
  std::ranges::stable_sort(results.lost_writes, {}, &drill::LostWrite::acknowledged_ms);
  if (!results.violation.empty()) {
    results.linearizable = false;
  } else if (has_searched_ && !has_given_up_) {
    results.linearizable = true;
  }
  return results;
}

}  // namespace quorate::canary
