// DistantVoters: decides which voters are much farther from the servers of a quorum pool than the
// nearest voter. They come last among the candidates of each slot, so they own slots only while no
// nearer voter can. Each owner moves its slots itself (proxy/process/upgrade/graceful_rebalance.h).
//
// The decision is in the map, by member. So it outlives a leader and a restart of the voter. Only
// measurements change it: a voter that is down, or does not report, stays what it is.
//
// Consistency does not depend on these decisions. Pure; the leader calls it (flooding.cpp).
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <utility>

#include "consensus/cluster/cluster_change.h"
#include "consensus/group/messages.h"

namespace quorate::group {

class DistantVoters {
 public:
  /// The time between the reports of a voter, and between the calls of step().
  static constexpr Duration kInterval = std::chrono::seconds(1);

  void on_report(MemberId from, const RoundTripTimes& report, Instant now);
  /// Returns a change that the leader should propose now.
  std::optional<cluster::SetDistantVoters> step(const cluster::ClusterMap& map, Instant now);

 private:
  struct Report {
    RoundTripTimes times;
    Instant received{};
  };
  using Times = std::map<MemberId, Duration>;
  using Since = std::map<std::pair<cluster::PoolSerial, MemberId>, Instant>;

  /// Returns the times of the voters that may own slots of the pool.
  Times times_of(const cluster::ClusterMap& map, const cluster::Pool& pool) const;
  std::optional<cluster::SetDistantVoters> step(const cluster::ClusterMap& map,
                                                const cluster::Pool& pool, const Since& before,
                                                Instant now);

  std::map<MemberId, Report> reports_;
  Since differs_since_;  ///< the voters whose times contradict the map
};

}  // namespace quorate::group
