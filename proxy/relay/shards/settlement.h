// Settlement: finds the outcome of the commands that were in flight when a shard's primary failed.
//
//   a link to the primary is lost --> its commands are in doubt (in_doubt_requests.h), until
//      +--> a later round is acked: the primary lives, and its unanswered writes are unknown
//      +--> the plan has a new primary --> PING on its feed --> PONG --> MarkerTracker decides
//      '--> the wait limit, or no replica can be promoted: the writes are unknown
//
// A former primary that is alive may still have replies on their way, so its links get a moment.
// While commands are in doubt, HeldRequests retries nothing in this shard: a held command may be
// younger than one of them.
//
// Below min_copies, a write that the primary has applied waits here, too. It gets its reply when a
// round is acked with enough copies, and is unknown after the wait limit.
#pragma once

#include <cstdint>
#include <deque>

#include "proxy/relay/core.h"
#include "proxy/relay/shards/in_doubt_requests.h"
#include "proxy/relay/shards/marker_tracker.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::relay {

class Settlement {
 public:
  /// `receiver` gets the replies to the shard's markers.
  Settlement(Core& core, const Receiver& receiver)
      : core_(core), receiver_(receiver), requests_(core) {}

  MarkerTracker& markers() { return markers_; }
  InDoubtRequests& requests() { return requests_; }

  /// Returns true if a failover could settle the commands that the primary has now.
  bool is_possible() const {
    return has_failover_target_ && markers_.has_feed() && former_ == nullptr;
  }
  /// Returns the former primary whose commands are being settled, or nullptr.
  link::Backend* former_primary() const { return former_; }
  /// Returns true if only a round or a new plan can end the wait.
  bool needs_round() const { return former_ == nullptr && !requests_.empty(); }
  bool is_idle() const { return former_ == nullptr && requests_.empty(); }

  /// Applies a new plan. REQUIRES: for a new primary term, former_primary() is nullptr, and
  /// requests() has the replies that waited.
  void adopt(const ShardPlan& plan, bool is_new_primary_term);
  /// Takes the commands of a link to the primary, or to former_primary(). `next_round` has not been
  /// sent yet.
  void on_link_closing(link::Link& link, LinkLoss loss, AckTracker::Round next_round);
  /// The shard has enough copies again, and `next_round` shows that they have the waiting writes.
  void await(AckTracker::Round next_round) { alive_round_ = next_round; }
  /// Frees the markers of closed links. REQUIRES: no reply waits, and is_idle().
  void forget_closed_links() { forget_closed_links(0); }

  /// Ends the commands whose outcome is known, or overdue. `released` is AckTracker::released().
  void advance(AckTracker::Round released);
  /// Ends all commands with what is known now.
  void finish();

 private:
  static constexpr AckTracker::Round kNoRound = UINT64_MAX;

  void forget_closed_links(size_t kept);
  /// Returns true while the former primary may still answer a write. Closes the links that will
  /// not.
  bool awaits_former_primary();
  void end(const InDoubtRequests::Judge& judge);

  Core& core_;
  const Receiver& receiver_;
  MarkerTracker markers_;
  InDoubtRequests requests_;
  link::Backend* primary_ = nullptr;
  link::Backend* former_ = nullptr;
  bool has_failover_target_ = false;
  bool lacks_copies_ = false;
  base::Instant promoted_at_{};               // when the plan with the new primary came
  AckTracker::Round alive_round_ = kNoRound;  // shows that the primary has outlived the lost links
  uint64_t migration_fence_ = 0;
  base::Instant fenced_at_{};          // when that fence changed
  std::deque<uint64_t> closed_links_;  // by Link::opening()
};

}  // namespace quorate::relay
