#include "proxy/relay/shards/marker_tracker.h"

#include <algorithm>

namespace quorate::relay {

void MarkerTracker::adopt(const AckTracker::Config& config, bool is_new_primary_term,
                          bool is_promoted) {
  // A worker can skip plans. A replica is dropped in one view and awaited again in another, so only
  // a gap in the views can hide a full resync, or a whole primary term.
  if (is_new_primary_term) {
    end_settlement();
    const bool is_next = config.since == view_ + 1 || mutated(MarkerMutation::kSkippedTerm);
    const Feed* feed = find(config.primary);
    if (feed != nullptr && is_next && (is_promoted || mutated(MarkerMutation::kEarlyPing)))
      promoted_ = *feed;
    if (!promoted_ && !mutated(MarkerMutation::kResendAfterRollback))
      history_ = static_cast<uint8_t>(history_ % UINT8_MAX + 1);
  }
  const bool has_gap = config.view - view_ > 1 && !mutated(MarkerMutation::kSkippedResync);
  std::erase_if(feeds_, [&](const Feed& feed) {
    return !std::ranges::contains(config.awaited, feed.replica);
  });
  if (is_new_primary_term || has_gap) {
    for (Feed& feed : feeds_) feed = {feed.replica};
  }
  view_ = config.view;
  since_ = config.since;
}

MarkerTracker::Feed* MarkerTracker::find(cluster::BackendId replica) {
  if (promoted_ && promoted_->replica == replica) return &*promoted_;
  const auto found = std::ranges::find(feeds_, replica, &Feed::replica);
  return found != feeds_.end() ? &*found : nullptr;
}

void MarkerTracker::on_feed_ready(cluster::BackendId replica) {
  if (find(replica) == nullptr) feeds_.push_back({replica});
}

void MarkerTracker::on_feed_lost(cluster::BackendId replica) {
  if (promoted_ && promoted_->replica == replica && !has_pong_) end_settlement();
  if (mutated(MarkerMutation::kLostFeedCounts)) return;
  std::erase_if(feeds_, [replica](const Feed& feed) { return feed.replica == replica; });
}

void MarkerTracker::on_round_sent(AckTracker::Round round) {
  for (Feed& feed : feeds_) feed.last_round = round;
}

void MarkerTracker::on_marker_sent(uint64_t connection, uint64_t position) {
  for (Feed& feed : feeds_) feed.connections.try_emplace(connection, Markers{position});
}

void MarkerTracker::forget(uint64_t connection) {
  for (Feed& feed : feeds_) feed.connections.erase(connection);
}

void MarkerTracker::on_marker(cluster::BackendId replica, uint64_t connection, uint64_t position) {
  Feed* feed = find(replica);
  if (feed == nullptr) return;
  const auto found = feed->connections.find(connection);
  if (found != feed->connections.end()) found->second.last_received = position;
}

void MarkerTracker::on_ack(cluster::BackendId replica, AckTracker::Round round) {
  // A promoted replica also passes on the rounds of its own primary term.
  Feed* feed = find(replica);
  if (feed != nullptr && (round <= feed->last_round || mutated(MarkerMutation::kAckOfNextTerm)))
    feed->last_ack = std::max(feed->last_ack, round);
}

void MarkerTracker::on_pong(cluster::BackendId replica, uint32_t since) {
  if (promoted_ && promoted_->replica == replica && since == since_) has_pong_ = true;
}

Applied MarkerTracker::outcome_of(const RequestPlace& place) const {
  if (!promoted_) return Applied::kUnknown;
  if (place.round != 0 && place.round <= promoted_->last_ack) return Applied::kYes;
  const auto found = promoted_->connections.find(place.connection);
  if (found == promoted_->connections.end()) return Applied::kUnknown;
  const Markers& markers = found->second;
  if (markers.last_received > place.position) return Applied::kYes;
  const bool is_missing =
      markers.last_received < place.marker || mutated(MarkerMutation::kResendCutRound);
  return has_pong_ && is_missing && place.marker >= markers.first_sent ? Applied::kNo
                                                                       : Applied::kUnknown;
}

void MarkerTracker::end_settlement() {
  promoted_.reset();
  has_pong_ = false;
}

}  // namespace quorate::relay
