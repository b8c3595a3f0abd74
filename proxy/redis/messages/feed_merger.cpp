#include "proxy/redis/messages/feed_merger.h"

#include <algorithm>

#include "proxy/redis/messages/mutation.h"

namespace quorate::redis {

using base::mutated;

// --- feeds ---

void FeedMerger::remove_if(auto is_gone) {
  std::erase_if(joiners_, is_gone);
  if (std::erase_if(sources_, is_gone) == 0 || has_source()) return;
  has_gap_ = !mutated(MessageMutation::kSilentGap);
  joiners_.clear();
  ready_ = {};
}

void FeedMerger::adopt(const Config& config) {
  const bool is_new_term = config.primary != config_.primary || config.since != config_.since;
  // In a view that this worker has missed, the new primary may have been out of sync.
  const bool has_missed_view = is_new_term && config_.view != 0 &&
                               config.since != config_.view + 1 &&
                               !mutated(MessageMutation::kIgnoreMissedViews);
  if (config.primary != config_.primary && is_source(config_.primary) && has(config.primary))
    hand_over(config);
  remove_if([&](const Feed& feed) {
    if (feed.server == config.primary) return has_missed_view;
    if (is_new_term) return !mutated(MessageMutation::kFormerSourcesStay);
    return !std::ranges::contains(config.awaited, feed.server);
  });
  if (is_new_term) in_flight_ = 0;
  if (is_new_term && has_source() && mutated(MessageMutation::kPromotionDropsQueue))
    sources_.front().queue = {};
  config_ = config;
  config_.awaited = {};
}

// Before a marker that both servers have, the former primary's messages count.
void FeedMerger::hand_over(const Config& config) {
  remove_if([&](const Feed& feed) {
    return feed.server != config_.primary && feed.server != config.primary;
  });
  for (Marker marker = common_marker(); marker != 0; marker = common_marker()) {
    advance_to_marker();
    if (!pass(marker)) break;
  }
  if (config.on_promotion != nullptr && is_source(config.primary))
    config.on_promotion(find(config_.primary)->queue, find(config.primary)->queue);
}

void FeedMerger::start() {
  remove(config_.primary);
  sources_.push_back({config_.primary});
}

void FeedMerger::join(cluster::BackendId server, Marker first) {
  const bool is_source = has_source() && mutated(MessageMutation::kJoinWithoutMarker);
  (is_source ? sources_ : joiners_).push_back({server, first});
}

void FeedMerger::remove(cluster::BackendId server) {
  remove_if([server](const Feed& feed) { return feed.server == server; });
}

bool FeedMerger::has(cluster::BackendId server) const {
  return is_source(server) || std::ranges::contains(joiners_, server, &Feed::server);
}

bool FeedMerger::is_source(cluster::BackendId server) const {
  return std::ranges::contains(sources_, server, &Feed::server);
}

FeedMerger::Feed* FeedMerger::find(cluster::BackendId server) {
  for (auto* feeds : {&sources_, &joiners_}) {
    const auto found = std::ranges::find(*feeds, server, &Feed::server);
    if (found != feeds->end()) return &*found;
  }
  return nullptr;
}

// --- messages ---

void FeedMerger::on_message(cluster::BackendId server, std::string_view message) {
  Feed* feed = find(server);
  if (feed != nullptr && (is_source(server) || !feed->queue.empty())) feed->queue.push(message);
}

void FeedMerger::on_marker(cluster::BackendId server, Marker marker) {
  Feed* feed = find(server);
  if (feed == nullptr || marker < feed->lowest) return;
  feed->lowest = marker + 1;
  feed->queue.push_marker(marker);
}

std::optional<std::string_view> FeedMerger::next(base::Instant now) {
  for (Feed& source : sources_) source.queue.compact();
  ready_.compact();
  if (ready_.has_message()) return ready_.pop();
  while (!is_idle()) {
    waits_since_ = std::min(waits_since_, now);
    if (const auto message = pop_common_message()) return message;
    if (const Marker marker = common_marker()) {
      advance_to_marker();
      if (ready_.has_message()) return ready_.pop();
      if (pass(marker)) continue;
    }
    if (!remove_slowest(now)) return std::nullopt;
  }
  waits_since_ = base::kNever;
  passed_ = requested_;
  return std::nullopt;
}

std::optional<std::string_view> FeedMerger::pop_common_message() {
  MessageQueue& first = sources_.front().queue;
  if (!first.has_message()) return std::nullopt;
  if (mutated(MessageMutation::kPrimaryIsEnough)) return first.pop();
  std::span<Feed> others = std::span(sources_).subspan(1);
  if (others.size() > 1 && mutated(MessageMutation::kOneReplicaIsEnough)) others = others.first(1);
  const auto has_it = [&first](const Feed& other) {
    return other.queue.has_message() &&
           (other.queue.front() == first.front() || mutated(MessageMutation::kAnyMessagesMatch));
  };
  if (!std::ranges::all_of(others, has_it)) return std::nullopt;
  for (Feed& other : others) other.queue.pop();
  return first.pop();
}

FeedMerger::Marker FeedMerger::common_marker() {
  const auto first_marker = [](const Feed& feed) { return feed.queue.first_marker(); };
  while (true) {
    const auto [lowest, highest] = std::ranges::minmax_element(sources_, {}, first_marker);
    const Marker marker = first_marker(*lowest);
    if (marker == 0 || marker == first_marker(*highest)) return marker;
    lowest->queue.forget_markers_below(first_marker(*highest));
  }
}

// This is one step for all sources, because the first may be lost before its messages have left.
void FeedMerger::advance_to_marker() {
  MessageQueue& first = sources_.front().queue;
  while (first.has_message()) ready_.push(first.pop());
  if (mutated(MessageMutation::kOnlyPrimaryAdvances)) return;
  for (Feed& source : sources_) {
    while (source.queue.has_message()) source.queue.pop();
  }
}

bool FeedMerger::pass(Marker marker) {
  // A joiner whose marker came after later messages had left could never become a source.
  const auto may_get_it = [marker](const Feed& joiner) { return joiner.lowest <= marker; };
  if (std::ranges::any_of(joiners_, may_get_it)) return false;
  for (auto joiner = joiners_.begin(); joiner != joiners_.end();) {
    joiner->queue.forget_markers_below(marker);
    const Marker first = joiner->queue.first_marker();
    if (first != marker && (first == 0 || !mutated(MessageMutation::kJoinAtOtherMarker))) {
      ++joiner;
      continue;
    }
    const auto place = joiner->server == config_.primary ? sources_.begin() : sources_.end();
    sources_.insert(place, std::move(*joiner));
    joiner = joiners_.erase(joiner);
  }
  for (Feed& source : sources_) source.queue.pop_marker();
  passed_ = std::max(passed_, std::min(marker, requested_));
  if (marker >= in_flight_) in_flight_ = 0;
  waits_since_ = base::kNever;
  return true;
}

bool FeedMerger::is_idle() const {
  const auto is_empty = [](const Feed& feed) { return feed.queue.empty(); };
  return !has_source() || (!has_joiner() && std::ranges::all_of(sources_, is_empty));
}

bool FeedMerger::remove_slowest(base::Instant now) {
  const auto bytes_of = [](const Feed& feed) { return feed.queue.bytes(); };
  size_t bytes = 0;
  for (const Feed& feed : sources_) bytes += bytes_of(feed);
  for (const Feed& feed : joiners_) bytes += bytes_of(feed);
  if (bytes <= config_.max_bytes && now - waits_since_ < config_.max_wait) return false;
  // A single source without joiners waits for nothing, so the last source is never removed here.
  std::vector<Feed>& feeds = has_joiner() ? joiners_ : sources_;
  feeds.erase(std::ranges::min_element(feeds, {}, bytes_of));
  return true;
}

// --- markers ---

void FeedMerger::request(Marker marker) {
  requested_ = std::max(requested_, marker);
  if (is_idle()) passed_ = requested_;
}

base::Instant FeedMerger::marker_due_at() const {
  if (waits_since_ == base::kNever) return base::kNever;
  if (in_flight_ != 0) return sent_at_ + kRepeatAfter;
  const bool differ =
      std::ranges::none_of(sources_, [](const Feed& feed) { return feed.queue.empty(); });
  const bool is_urgent = differ || has_joiner() || requested_ > passed_;
  return is_urgent ? waits_since_ : waits_since_ + kMarkerDelay;
}

void FeedMerger::on_marker_sent(Marker marker, base::Instant now) {
  in_flight_ = marker;
  sent_at_ = now;
}

}  // namespace quorate::redis
