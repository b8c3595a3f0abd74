// Workload: decides which command the canaries send next, and judges the replies.
//
//   next() ─► Order ─► a connection ─► Reply ─► on_reply()
//
// The lanes take turns, and each ring member has at least one. A lane whose command has failed gets
// extra turns, so that the end of its pause is seen at once. Closed keys go to the archive, whose
// checks get a quarter of the turns at most. All commands together keep to the rate; only the last
// checks are faster. Pure; called by cli::Canaries.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "consensus/base/random.h"
#include "proxy/drill/canary/archive.h"
#include "proxy/drill/canary/lane.h"

namespace quorate::canary {

class Workload {
 public:
  /// `now_ms` is the time of `now` in ms since 1970. `seed` makes the key names of this run differ
  /// from those of any other.
  Workload(Rules rules, uint64_t seed, base::Instant now, int64_t now_ms);
  Workload(const Workload&) = delete;
  Workload& operator=(const Workload&) = delete;

  /// Returns the command to send now, if any. Each order needs one call of on_reply().
  std::optional<Order> next(base::Instant now);
  void on_reply(const Order& order, const Reply& reply, base::Instant now);
  /// Returns when next() may have an order again, unless a reply comes first.
  base::Instant next_deadline(base::Instant now) const;

  /// Ends the writing. The remaining orders are the last checks.
  void finish(base::Duration patience, base::Instant now);
  /// Returns true if all keys are checked, or if the patience is spent and no check succeeds.
  bool is_over(base::Instant now) const;

  const Rules& rules() const { return rules_; }
  /// Returns what is known so far. With `is_final`, keys without a last check count as unchecked.
  drill::Findings findings(bool is_final, base::Instant now) const;

 private:
  std::optional<Order> choose(base::Instant now);
  std::optional<Order> retry(base::Instant now);
  Order order_of(uint32_t lane, bool is_retry, base::Instant now);
  Key make_key(uint32_t lane);
  void close_key(uint32_t lane, base::Instant now);

  Rules rules_;
  base::Random random_;
  Tally tally_;
  std::vector<Lane> lanes_;
  Archive archive_;
  base::Duration interval_;  ///< between two commands
  base::Instant next_turn_;
  uint64_t turns_ = 0;
  uint64_t keys_made_ = 0;
  size_t next_lane_ = 0;
  std::deque<uint32_t> hurried_;                            ///< lanes that may be in a hurry
  std::deque<std::pair<base::Instant, uint32_t>> retries_;  ///< when, and the lane
  base::Instant finished_ = base::kNever;
  base::Duration patience_{};
};

}  // namespace quorate::canary
