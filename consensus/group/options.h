// All limits and timeouts of this layer. Every proxy of a cluster uses the same values.
#pragma once

#include <chrono>
#include <cstddef>

#include "consensus/base/time.h"
#include "consensus/cluster/cluster_change.h"
#include "consensus/raft/options.h"

namespace quorate::group {

struct Options {
  raft::Options raft;

  /// The interval at which the leader requests reports. Voters report changes immediately.
  base::Duration report_interval = std::chrono::milliseconds(200);
  /// A session without its own TTL ends after this much silence. The value exceeds the
  /// max_missed_keepalives intervals that an observer needs to leave a silent voter, but lets the
  /// end of a dead proxy's session commit within a second.
  base::Duration session_timeout = std::chrono::milliseconds(700);
  /// Replaces session_timeout for an observer, from cluster version 4 on. The value exceeds the
  /// time that an idle observer needs to leave a silent voter, and to connect to the next one.
  base::Duration observer_session_timeout = std::chrono::seconds(8);
  /// A probe's result stays valid for the probe interval, plus the deadline, plus this time.
  base::Duration evidence_slack = std::chrono::milliseconds(400);
  /// A forwarded request with no reply after this time ends as unknown.
  base::Duration request_timeout = std::chrono::seconds(5);
  /// The keepalive interval between a voter and an observer. An observer without a session, or with
  /// its own TTL, uses five times this interval.
  base::Duration keepalive_interval = std::chrono::milliseconds(100);
  /// The keepalive interval of an idle observer, from cluster version 4 on.
  base::Duration idle_keepalive_interval = std::chrono::seconds(1);
  /// An observer switches to another voter after this many intervals of silence.
  int max_missed_keepalives = 4;
  /// The first pause after all voters have been tried. Doubles up to reconnect_backoff_max.
  base::Duration reconnect_backoff = std::chrono::milliseconds(20);
  base::Duration reconnect_backoff_max = std::chrono::seconds(1);
  /// An observer switches to another voter if its voter has known no leader for this long. Once
  /// it has tried all voters, it waits up to three times as long.
  base::Duration leaderless_timeout = std::chrono::seconds(2);
  /// The leader raises the cluster version when all proxies have known a newer one for this long.
  /// The value exceeds the time that an observer needs to find another voter.
  base::Duration version_delay = std::chrono::seconds(10);

  raft::Index snapshot_every = 4096;     ///< entries
  size_t feed_entries = 4096;            ///< entries kept for lagging observers
  size_t feed_bytes = size_t{4} << 20;   ///< the total size of those entries
  size_t feed_message_bytes = 64 << 10;  ///< changes or snapshot data per message
  size_t feed_in_flight = 16;            ///< messages an observer has not confirmed
  size_t max_observers = cluster::kMaxSessions;
  size_t max_requests = 4096;  ///< unfinished requests per process
};

/// The description of this process, which its session publishes.
struct ProcessInfo {
  std::string name;
  std::string address;        ///< the peer address; may be empty for an observer
  cluster::Nonce nonce;       ///< drawn at each start
  bool wants_session = true;  ///< open a session, and reopen it whenever it ends
  bool coordinator = false;
  uint32_t session_ttl_ms = 0;  ///< see cluster::Session::ttl_ms
  cluster::Program program{};
  std::string zone{};  ///< may be empty

  /// Returns the zone that the session can have under the map's cluster version.
  std::string zone_in(const cluster::ClusterMap& map) const {
    return map.cluster_version >= 3 ? zone : "";
  }
  /// Returns the change that opens this process's session. `member` is 0 for an observer.
  cluster::OpenSession opening(const cluster::ClusterMap& map, raft::MemberId member) const {
    return {nonce, member, name, address, coordinator, session_ttl_ms, zone_in(map)};
  }
  /// Returns true if `session`, which may be 0, must be opened or must still get its zone.
  bool must_open(const cluster::ClusterMap& map, cluster::SessionId session) const {
    if (!wants_session || !nonce) return false;
    const auto own = map.sessions.find(session);
    return own == map.sessions.end() || (own->second.zone.empty() && !zone_in(map).empty());
  }
};

}  // namespace quorate::group
