// ClusterClock: the shared time by which all proxies of a cluster expire keys.
//
// The time is this machine's monotonic clock plus an offset, so jumps of the wall clock do not
// affect it. Every proxy asks the members for their cluster time and their wall clock. A reading
// lies between request and reply (Cristian's method), so a delay costs precision, not correctness.
//
//  - A starting clock adopts the time of any running member. If all members are starting, the clock
//    adopts the median of their wall clocks.
//  - A running clock follows the median of the members' cluster times, and drifts slowly towards
//    the median of their wall clocks. It jumps only if that median stays far away for long.
//
// The class is pure and runs on the control loop.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <vector>

#include "consensus/base/time.h"
#include "consensus/raft/ids.h"

namespace quorate::peer {

class ClusterClock {
 public:
  /// This machine's clocks at one moment.
  struct Now {
    base::Instant instant;
    base::WallTime wall;
  };
  /// A member's reply.
  struct Reading {
    base::WallTime cluster;
    base::WallTime wall;
    bool is_running = false;
  };

  /// The clocks of an observer (`is_member` is false) do not count.
  ClusterClock(bool is_member, Now now);

  Reading read(Now now) const;
  /// `asked_at` is the time of the request. Invalid and very late readings are ignored.
  void on_reading(raft::MemberId from, const Reading& reading, base::Instant asked_at, Now now);
  /// `members` is the size of the cluster, or 0 while the cluster has no leader.
  void on_time(size_t members, Now now);

  /// Returns the cluster's time since the epoch, minus the monotonic clock.
  base::WallTime offset() const { return offset_; }

 private:
  /// The offsets that are consistent with a reading.
  struct Range {
    base::WallTime least;
    base::WallTime max;
  };
  struct Heard {
    base::Instant at;
    Range cluster;
    Range wall;
    bool is_running = false;
  };

  /// Returns the two middle values (equal for an odd count), or offset_ if `offsets` is empty.
  Range median(std::vector<base::WallTime> offsets) const;
  Range median_of_walls(Now now) const;
  void follow_members();
  void follow_walls(Now now);

  const bool is_member_;
  bool is_running_ = false;
  base::WallTime offset_;
  base::Instant last_time_;
  std::optional<base::Instant> has_leader_since_;
  std::optional<base::Instant> far_since_;
  std::map<raft::MemberId, Heard> heard_;  // the readings of the last few seconds
};

}  // namespace quorate::peer
