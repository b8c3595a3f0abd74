// PopOrder: the order of arrival of the sleeping pops of all workers (redis/blocking/pop_queues.h).
//
// Each worker has its own part of a key's queue, and publishes only its size and its first ticket.
// Only blocking commands take the lock.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <utility>

namespace quorate::relay {

class PopOrder {
 public:
  struct Sleepers {
    size_t count = 0;
    uint64_t first_ticket = UINT64_MAX;
  };

  /// Returns a number above those of all earlier calls.
  uint64_t take_ticket() { return ++last_ticket_; }

  /// `queue` is a hash of the key and its place.
  void publish(uint64_t queue, uint32_t worker, Sleepers sleepers) {
    const std::lock_guard lock(mutex_);
    if (sleepers.count == 0) {
      parts_.erase({queue, worker});
    } else {
      parts_[{queue, worker}] = sleepers;
    }
  }

  /// Returns the sleepers of all workers but `worker`.
  Sleepers of_others(uint64_t queue, uint32_t worker) const {
    const std::lock_guard lock(mutex_);
    Sleepers all;
    for (auto part = parts_.lower_bound({queue, 0});
         part != parts_.end() && part->first.first == queue; ++part) {
      if (part->first.second == worker) continue;
      all.count += part->second.count;
      all.first_ticket = std::min(all.first_ticket, part->second.first_ticket);
    }
    return all;
  }

 private:
  std::atomic<uint64_t> last_ticket_{0};
  mutable std::mutex mutex_;
  std::map<std::pair<uint64_t, uint32_t>, Sleepers> parts_;
};

}  // namespace quorate::relay
