// ClockSync: runs the cluster's clock (peer/cluster_clock.h) on this machine's clocks and shares
// its offset with the workers. Warns if the local wall clock differs. Runs on the control loop.
//
//   question := asked_at:8                                 the sender's monotonic nanoseconds
//   answer   := asked_at:8 cluster:8 wall:8 is_running:1   microseconds since the epoch
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

#include "proxy/peer/cluster_clock.h"

namespace quorate::member {

class ClockSync {
 public:
  /// Time between two questions on one connection.
  static constexpr base::Duration kInterval = std::chrono::milliseconds(500);

  /// Keeps `offset_us` equal to ClusterClock::offset(). `offset_us` must outlive this object.
  ClockSync(bool is_member, std::atomic<int64_t>& offset_us);

  static std::string question();
  std::string answer(std::string_view asked) const;
  /// Returns false if the answer is malformed.
  bool on_answer(raft::MemberId from, std::string_view bytes);
  /// See ClusterClock::on_time() for `members`.
  void on_tick(size_t members);

  /// Returns how far this machine's wall clock is ahead of the cluster's time.
  double skew_seconds() const;

 private:
  peer::ClusterClock clock_;
  std::atomic<int64_t>& offset_us_;
  bool has_warned_ = false;
};

}  // namespace quorate::member
