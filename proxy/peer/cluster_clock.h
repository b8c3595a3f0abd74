// ClusterClock: the one time by which all proxies of a cluster let keys expire.
//
// It is this machine's monotonic clock plus an offset, so a wall clock that jumps does not move it.
// Every proxy asks the members for their cluster time and their wall clock. The answer was read
// between question and answer (Cristian's method): a delay makes it less exact, but never wrong.
//
//   starting  It takes the time of any member that is running. If all are starting, it takes the
//             median of their wall clocks.
//   running   It stays with the median of the members' cluster times, and drifts slowly towards the
//             median of their wall clocks. It jumps there only if that has long been far away.
//
// Pure. Called on the control loop.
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
  /// What a member answers.
  struct Reading {
    base::WallTime cluster;
    base::WallTime wall;
    bool is_running = false;
  };

  /// The clocks of an observer (`is_member` is false) do not count.
  ClusterClock(bool is_member, Now now);

  Reading read(Now now) const;
  /// `asked_at`: when the question left. An impossible or very late answer is ignored.
  void on_reading(raft::MemberId from, const Reading& reading, base::Instant asked_at, Now now);
  /// `members`: how many the cluster has, or 0 while no majority of them is in touch.
  void on_time(size_t members, Now now);

  /// The cluster's time since the epoch, minus the monotonic clock.
  base::WallTime offset() const { return offset_; }

 private:
  /// The offsets that fit an answer.
  struct Range {
    base::WallTime least;
    base::WallTime most;
  };
  struct Heard {
    base::Instant at;
    Range cluster;
    Range wall;
    bool is_running = false;
  };

  /// Returns the two in the middle, which are one if the count is odd; offset_ if there are none.
  Range median(std::vector<base::WallTime> offsets) const;
  Range median_of_walls(Now now) const;
  void follow_members();
  void follow_walls(Now now);

  const bool is_member_;
  bool is_running_ = false;
  base::WallTime offset_;
  base::Instant last_time_;
  std::optional<base::Instant> in_touch_since_;
  std::optional<base::Instant> far_since_;
  std::map<raft::MemberId, Heard> heard_;  // within the last seconds
};

}  // namespace quorate::peer
