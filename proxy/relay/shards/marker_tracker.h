// MarkerTracker: decides which requests a promoted replica has applied, under consistency "all".
//
//   marker | the writes of one turn | marker   -->  primary  -->  replica  -->  the worker's feed
//
// A *marker* is a PUBLISH that names its connection, and its own position among the requests of
// that connection. Redis replicates it in order with the writes. After the promotion, the worker
// sends PING on the feed. The PONG comes behind all messages from the former primary. Then:
//
//   a marker behind the request has come       the request is applied
//   a marker before the request has not come   it is not applied, and never will be in this history
//   otherwise                                  the stream ends near it: unknown
//
// A missing marker proves something only if the feed was subscribed before the marker was sent, and
// the replica has had no full resync since: a snapshot carries writes without their markers.
//
// The tracker keeps no requests and does no I/O. The relay (settlement.h) and the simulator use it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "proxy/relay/shards/ack_tracker.h"

namespace quorate::relay {

/// The place of a request that was sent to a primary.
struct RequestPlace {
  uint64_t connection = 0;      ///< never used for two connections
  uint64_t position = 0;        ///< among the connection's requests; the first is 1
  uint64_t marker = 0;          ///< of the last marker before it that was not refused, or 0
  AckTracker::Round round = 0;  ///< covers the request's reply; 0 without a reply
};

enum class Applied : uint8_t { kYes, kNo, kUnknown };

class MarkerTracker {
 public:
  /// Applies the config of a new plan. A new primary term ends a settlement, and may begin the
  /// next one: see is_settling(). The caller then sends the PING. `is_promoted` is false if the
  /// map names a primary that may still be a replica.
  void adopt(const AckTracker::Config& config, bool is_new_primary_term, bool is_promoted);

  void on_feed_ready(cluster::BackendId replica);
  /// Ends a settlement that waits for this feed's PONG.
  void on_feed_lost(cluster::BackendId replica);
  /// Returns true if a feed is subscribed.
  bool has_feed() const { return !feeds_.empty(); }

  void on_round_sent(AckTracker::Round round);
  void on_marker_sent(uint64_t connection, uint64_t position);
  /// Frees what is known about a closed connection. Its requests are unknown from now on.
  void forget(uint64_t connection);

  // The messages of the feed at `replica`.
  void on_marker(cluster::BackendId replica, uint64_t connection, uint64_t position);
  void on_ack(cluster::BackendId replica, AckTracker::Round round);
  /// `since` is the primary term in which the PING was sent.
  void on_pong(cluster::BackendId replica, uint32_t since);

  /// Returns true if the new primary's feed can tell the outcomes of the last primary term.
  bool is_settling() const { return promoted_.has_value(); }
  bool has_pong() const { return has_pong_; }
  /// Returns whether the new primary has the request. Without the PONG, the answer is never kNo.
  Applied outcome_of(const RequestPlace& place) const;
  void end_settlement();
  /// Returns a number that names the primary's data, and is never 0. It changes with each primary
  /// that is not known to have been a replica of the last one. Such a primary may have the first
  /// attempt of a write, so an outcome kNo holds only while the number stays.
  uint8_t history() const { return history_; }

 private:
  struct Markers {
    uint64_t first_sent;  // the first marker that the feed cannot have missed
    uint64_t last_received = 0;
  };
  struct Feed {
    cluster::BackendId replica;
    AckTracker::Round last_round = 0;  // that was sent to the feed's primary
    AckTracker::Round last_ack = 0;
    std::map<uint64_t, Markers> connections{};
  };

  Feed* find(cluster::BackendId replica);

  std::vector<Feed> feeds_;  // the subscribed ones
  std::optional<Feed> promoted_;
  bool has_pong_ = false;
  uint8_t history_ = 1;
  uint32_t view_ = 0;
  uint32_t since_ = 0;
};

}  // namespace quorate::relay
