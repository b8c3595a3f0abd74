#include "proxy/redis/pushes/feed_moves.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/cluster/shard.h"
#include "proxy/redis/pushes/feeds.h"

namespace quorate::redis {

namespace {

/// A former primary replicates from the new primary for at least this long.
constexpr std::chrono::seconds kLongestFeedMove{2};

bool has_open_feed(link::Backend& backend) {
  return backend.feed().state() != link::LinkState::kClosed;
}

}  // namespace

void FeedMoves::begin(link::Backend& former, bool is_planned) {
  link::Backend& new_primary = relay_.primaries.primary_of(former);
  // The primary has changed again before the feed has arrived.
  const auto earlier = std::ranges::find(moves_, &former, &Move::new_primary);
  if (earlier != moves_.end()) {
    Move overtaken = std::move(*earlier);
    moves_.erase(earlier);
    is_planned = is_planned && overtaken.is_complete();
    end(overtaken);
  }
  if (!has_open_feed(former)) return;
  if (is_planned) feeds_.revive(new_primary);
  if (!is_planned || !has_open_feed(new_primary)) {
    relay_.closer.give_up(former.feed());
    return fan_out_.close_affected_subscribers(former);
  }
  Move move{.former = &former,
            .new_primary = &new_primary,
            .channel = std::string(cluster::kAckChannelPrefix) + "m" +
                       std::to_string(relay_.random.next()),
            .deadline = relay_.turn.now() + kLongestFeedMove};
  feeds_.send_own(former, "SUBSCRIBE", move.channel);
  feeds_.send_own(new_primary, "SUBSCRIBE", move.channel);
  relay_.turn.wake_at(move.deadline);
  moves_.push_back(std::move(move));
}

bool FeedMoves::any_in(uint32_t pool) const {
  return std::ranges::any_of(moves_,
                             [pool](const Move& move) { return move.former->pool() == pool; });
}

void FeedMoves::on_answered() {
  for (Move& move : moves_) {
    if (move.is_published || !feeds_.is_confirmed(*move.former) ||
        !feeds_.is_confirmed(*move.new_primary)) {
      continue;
    }
    move.is_published = feeds_.publish_own(*move.new_primary, move.channel, "mark");
  }
}

bool FeedMoves::judge(const link::Backend& backend, const FeedMessage& message) {
  const auto move = std::ranges::find_if(moves_, [&](const Move& one) {
    return one.former == &backend || one.new_primary == &backend;
  });
  if (move == moves_.end()) return false;
  const bool is_former = move->former == &backend;
  if (message.topic != move->channel)
    return is_former ? move->former_has_mark : !move->is_complete();
  (is_former ? move->former_has_mark : move->new_primary_has_mark) = true;
  if (move->is_complete()) {
    move->deadline = relay_.turn.now();  // a link cannot be closed while it is being read
    relay_.turn.wake_at(move->deadline);
  } else if (!is_former) {
    move->is_paused = true;
    move->new_primary->feed().wants_reading = false;
    relay_.turn.attend(move->new_primary->feed());
  }
  return true;
}

void FeedMoves::on_feed_lost(const link::Backend& backend) {
  for (Move& move : moves_) {
    if (move.new_primary != &backend && (move.former != &backend || move.former_has_mark)) continue;
    move.deadline = relay_.turn.now();
    relay_.turn.wake_at(move.deadline);
  }
}

void FeedMoves::on_time() {
  for (Move& move : std::exchange(moves_, {})) {
    if (move.deadline <= relay_.turn.now()) {
      end(move);
    } else {
      relay_.turn.wake_at(move.deadline);
      moves_.push_back(std::move(move));
    }
  }
}

void FeedMoves::end(const Move& move) {
  relay_.closer.give_up(move.former->feed());
  if (!move.is_complete()) fan_out_.close_affected_subscribers(*move.former);
  if (!has_open_feed(*move.new_primary)) return;
  feeds_.send_own(*move.new_primary, "UNSUBSCRIBE", move.channel);
  link::Link& feed = move.new_primary->feed();
  if (!move.is_paused) return;
  feed.wants_reading = true;
  relay_.turn.attend(feed);
  relay_.backends.resume_later(feed);
  relay_.turn.set_ready_work(true);
}

}  // namespace quorate::redis
