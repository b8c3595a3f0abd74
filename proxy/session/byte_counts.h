// ByteCounts: counts the bytes of one client for CLIENT LIST, and adds them to its pool's counters.
#pragma once

#include <cstddef>
#include <cstdint>

#include "backends/link/counters.h"

namespace quorate::session {

class ByteCounts {
 public:
  /// `pool` outlives the session.
  explicit ByteCounts(link::PoolCounters& pool) : pool_(&pool) {}

  void on_received(size_t count) {
    received_ += count;
    pool_->bytes_in += count;
  }
  void on_sent(size_t count) {
    sent_ += count;
    pool_->bytes_out += count;
  }
  uint64_t received() const { return received_; }
  uint64_t sent() const { return sent_; }

 private:
  link::PoolCounters* pool_;
  uint64_t received_ = 0;
  uint64_t sent_ = 0;
};

}  // namespace quorate::session
