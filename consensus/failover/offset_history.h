// OffsetHistory: the offsets that the leader has seen at a primary, with their times. Each poll
// publishes first, so a replica that has reached such an offset has acked that poll.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/failover/report.h"

namespace quorate::failover {

class OffsetHistory {
 public:
  void note(uint64_t offset, base::Instant at) {
    if (!marks_.empty() && offset < marks_.back().offset) marks_.clear();
    if (!marks_.empty() && at - marks_.back().at < kMinGap) return;
    // The oldest mark stays, so that a long lag is not shown as a short one.
    if (marks_.size() == kMaxMarks) marks_.erase(marks_.begin() + 1);
    marks_.push_back({offset, at});
  }

  /// Counts the replicas that keep up. `acks` is ServerState::acks of the primary.
  void note_acks(const std::vector<uint64_t>& acks, base::Instant at) {
    const auto count = static_cast<size_t>(std::ranges::count_if(
        acks, [&](uint64_t offset) { return lag_of(offset, at).time < kLongestAckLag; }));
    if (count < replicas_) replica_lost_at_ = at;
    replicas_ = count;
  }

  /// Returns true if at least `count` replicas keep up, and none was lost after `from`. The acks
  /// name no backend, and a primary may also have replicas that are not in the pool.
  bool has_kept_replicas(size_t count, base::Instant from) const {
    return replicas_ >= count && (!replica_lost_at_ || *replica_lost_at_ <= from);
  }

  /// Returns the lag of a replica that had reached `offset` at the time `at`.
  Lag lag_of(uint64_t offset, base::Instant at) const {
    const auto lacked = std::ranges::upper_bound(marks_, offset, {}, &Mark::offset);
    if (lacked == marks_.end() || lacked->at > at) return {};
    const auto later = std::ranges::upper_bound(marks_, at, {}, &Mark::at);
    return {std::prev(later)->offset - offset, at - lacked->at};
  }

  /// Returns how often the primary has answered after `from`.
  size_t answers_after(base::Instant from) const {
    return static_cast<size_t>(marks_.end() -
                               std::ranges::upper_bound(marks_, from, {}, &Mark::at));
  }

  /// Returns the bytes that the primary has written in about the last second.
  uint64_t bytes_per_second() const {
    if (marks_.empty()) return 0;
    const Mark& last = marks_.back();
    const auto first =
        std::ranges::lower_bound(marks_, last.at - std::chrono::seconds(1), {}, &Mark::at);
    return last.offset - first->offset;
  }

 private:
  static constexpr std::chrono::milliseconds kMinGap{50};
  static constexpr size_t kMaxMarks = 128;
  /// A replica acks once a second. One whose link is cut stays connected until repl-timeout.
  static constexpr std::chrono::milliseconds kLongestAckLag{2500};

  struct Mark {
    uint64_t offset;
    base::Instant at;
  };
  std::vector<Mark> marks_;  // ascending in both fields
  size_t replicas_ = 0;
  std::optional<base::Instant> replica_lost_at_;
};

}  // namespace quorate::failover
