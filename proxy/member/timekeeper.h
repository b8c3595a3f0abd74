// Timekeeper: runs the cluster's clock (peer/cluster_clock.h) on this machine's clocks, tells it to
// the workers, and warns when this machine's wall clock differs from it. On the control loop.
//
//   question := asked_at:8                                 nanoseconds, monotonic, of who asks
//   answer   := asked_at:8 cluster:8 wall:8 is_running:1   microseconds since the epoch
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

#include "proxy/peer/cluster_clock.h"

namespace quorate::member {

class Timekeeper {
 public:
  /// Between two questions on one connection.
  static constexpr base::Duration kInterval = std::chrono::milliseconds(500);

  /// `offset_us` is kept at ClusterClock::offset(), and outlives this.
  Timekeeper(bool is_member, std::atomic<int64_t>& offset_us);

  static std::string question();
  std::string answer(std::string_view asked) const;
  /// Returns false if the bytes are no answer.
  bool on_answer(raft::MemberId from, std::string_view bytes);
  /// `members`: as in ClusterClock::on_time().
  void on_tick(size_t members);

  /// How far this machine's wall clock is ahead of the cluster's time.
  double skew_seconds() const;

 private:
  peer::ClusterClock clock_;
  std::atomic<int64_t>& offset_us_;
  bool has_warned_ = false;
};

}  // namespace quorate::member
