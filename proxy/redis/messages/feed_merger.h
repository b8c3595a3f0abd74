// FeedMerger: makes one sequence of messages from one worker's feeds at the servers of a shard.
// docs/internals/messages.md has the argument. Pure; ShardFeeds calls it.
//
//   primary   a b c │7│ d e     A message leaves when it is the next one of every source (a).
//   replica   a c b │7│ d       Sources that differ meet again at a marker (7), which the worker
//   joiner          │7│ d       publishes. The primary's messages before it leave (b c).
//
// A source is a feed whose queue begins where the delivered messages end. A new feed is a joiner,
// and becomes a source at a marker.
//
// Invariant: every source has had all delivered messages. So any one source can go on alone, and
// after a failover that is the new primary. If no source is left, take_gap() tells so.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/cluster/topology.h"
#include "proxy/redis/messages/message_queue.h"

namespace quorate::redis {

class FeedMerger {
 public:
  /// The number of a marker. The caller's numbers begin at 1 and rise; they may have gaps.
  using Marker = uint64_t;

  /// A marker is due when the queues have not been empty for this long.
  static constexpr base::Duration kMarkerDelay = std::chrono::milliseconds(20);
  /// Another marker follows one that has not reached all feeds in this time.
  static constexpr base::Duration kRepeatAfter = std::chrono::milliseconds(100);

  struct Config {
    cluster::BackendId primary{};
    uint32_t view = 0;
    uint32_t since = 0;
    std::span<const cluster::BackendId> awaited;
    /// Above these bounds of all queues, the feed that is furthest behind is removed.
    size_t max_bytes = 0;
    base::Duration max_wait{};
    /// May save messages from the former primary's queue, which is then dropped.
    void (*on_promotion)(MessageQueue& former, MessageQueue& promoted) = nullptr;
  };
  /// Applies a new plan, and removes the feeds that no longer count.
  void adopt(const Config& config);

  /// Makes the primary's feed the first source. REQUIRES: !has_source().
  void start();
  /// Adds a joiner. It has confirmed all topics before marker `first` was sent.
  void join(cluster::BackendId server, Marker first);
  /// Removes a feed that is lost. Does nothing for an unknown feed.
  void remove(cluster::BackendId server);
  bool has(cluster::BackendId server) const;
  bool is_source(cluster::BackendId server) const;
  bool has_source() const { return !sources_.empty(); }
  bool has_joiner() const { return !joiners_.empty(); }
  /// Returns true once after the last source was removed: subscribers may miss messages.
  bool take_gap() { return std::exchange(has_gap_, false); }

  void on_message(cluster::BackendId server, std::string_view message);
  void on_marker(cluster::BackendId server, Marker marker);
  /// Returns the next message to deliver, as a view that lasts until the next call of any method.
  /// Call this after each event, until it returns nothing.
  std::optional<std::string_view> next(base::Instant now);

  /// Asks for a marker with at least this number.
  void request(Marker marker);
  /// Returns the highest requested marker whose earlier messages and joiners no longer wait.
  Marker passed() const { return passed_; }
  /// Returns the time from which the caller must publish a marker at the primary, or kNever.
  base::Instant marker_due_at() const;
  void on_marker_sent(Marker marker, base::Instant now);

 private:
  struct Feed {
    cluster::BackendId server;
    Marker lowest = 1;  // lower markers are late, and are ignored
    MessageQueue queue{};
  };

  Feed* find(cluster::BackendId server);
  void remove_if(auto is_gone);
  void hand_over(const Config& config);
  std::optional<std::string_view> pop_common_message();
  /// Returns the first marker that all sources have, or 0.
  Marker common_marker();
  void advance_to_marker();
  /// Returns false if a joiner lacks the marker so far.
  bool pass(Marker marker);
  bool is_idle() const;
  /// Returns false if the queues are within their bounds.
  bool remove_slowest(base::Instant now);

  Config config_;              // without `awaited`
  std::vector<Feed> sources_;  // the primary is the first, if it is a source
  std::vector<Feed> joiners_;
  MessageQueue ready_;  // the messages before the common marker
  bool has_gap_ = false;
  Marker requested_ = 0;
  Marker passed_ = 0;
  Marker in_flight_ = 0;  // the last marker that was sent, until it is passed
  base::Instant sent_at_{};
  base::Instant waits_since_ = base::kNever;  // without being idle, and without passing a marker
};

}  // namespace quorate::redis
