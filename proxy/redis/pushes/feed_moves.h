// FeedMoves: moves a worker's feed from a former primary to the new primary. After a switchover, no
// message is lost, repeated or out of order.
//
// The former primary is a replica of the new primary for a moment, so both send the same messages
// in the same order. The worker subscribes at both to a channel of its own, and publishes one mark
// there:
//
//   former primary    m1 m2 m3 MARK m4 …      delivered up to the mark
//   new primary          m2 m3 MARK m4 …      delivered from the mark on, after m3 has left
//
// If the move was not planned, or a mark does not arrive in time, messages may have been missed.
// The affected subscribers are then closed, as for any lost feed (feeds.h).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/redis/pushes/fan_out.h"
#include "proxy/redis/pushes/feed_message.h"

namespace quorate::redis {

class Feeds;

class FeedMoves {
 public:
  FeedMoves(Core& relay, Feeds& feeds, FanOut& fan_out)
      : relay_(relay), feeds_(feeds), fan_out_(fan_out) {}

  void begin(link::Backend& former, bool is_planned);
  /// Returns true if a feed of the pool moves. The former primary would lack a new subscription.
  bool any_in(uint32_t pool) const;
  /// Returns true if a message of this backend's feed must not be delivered now.
  bool takes(const link::Backend& backend, const FeedMessage& message) {
    return !moves_.empty() && judge(backend, message);
  }
  /// Publishes the marks of the moves whose subscriptions are all confirmed.
  void on_answered();
  void on_feed_lost(const link::Backend& backend);
  void on_time();

 private:
  struct Move {
    link::Backend* former;
    link::Backend* new_primary;
    std::string channel;
    base::Instant deadline;
    bool is_published = false;
    bool former_has_mark = false;
    bool new_primary_has_mark = false;
    bool is_paused = false;  ///< the new primary's feed is not read: its mark came first

    bool is_complete() const { return former_has_mark && new_primary_has_mark; }
  };

  bool judge(const link::Backend& backend, const FeedMessage& message);
  void end(const Move& move);

  Core& relay_;
  Feeds& feeds_;
  FanOut& fan_out_;
  std::vector<Move> moves_;
};

}  // namespace quorate::redis
