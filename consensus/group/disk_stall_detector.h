// DiskStallDetector: notices a write to the Raft log that does not end.
//
// A member with a stalled disk answers heartbeats, so it looks healthy. But it cannot vote, and the
// leader sends it only a limited number of entries that it has not acknowledged. The class counts
// ticks and not time, so that a pause of the process is no stall. The class is pure.
#pragma once

#include <cstdint>
#include <utility>

#include "consensus/raft/output.h"

namespace quorate::group {

class DiskStallDetector {
 public:
  /// Must be called every 100 ms.
  void on_tick(const raft::Status& status) {
    const bool is_same = std::exchange(write_, status.pending_write) == status.pending_write;
    ticks_ = is_same && write_ != 0 ? ticks_ + 1 : 0;
    others_commit_ = status.commit > status.persisted;
  }

  bool is_stalled() const { return ticks_ >= kStalledTicks; }
  /// Returns true if the member should give up its vote. It keeps the vote unless the others have
  /// committed an entry without it, because an observer gets new maps only while the others have a
  /// majority.
  bool has_failed() const { return ticks_ >= kFailedTicks && others_commit_; }

 private:
  static constexpr uint64_t kStalledTicks = 20;
  static constexpr uint64_t kFailedTicks = 50;

  uint64_t write_ = 0;
  uint64_t ticks_ = 0;  ///< for how long `write_` has been the oldest pending write
  bool others_commit_ = false;
};

}  // namespace quorate::group
