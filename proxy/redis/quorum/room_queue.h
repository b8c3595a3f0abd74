// RoomQueue: sessions that wait until a limit has room again, in order of arrival.
#pragma once

#include <algorithm>
#include <deque>

#include "proxy/redis/common/relay_names.h"
#include "proxy/relay/clients/clients.h"

namespace quorate::redis {

/// Returns how much of `limit` is free, or 0 if `taken` exceeds the limit.
inline size_t room_left(size_t limit, size_t taken) { return limit - std::min(limit, taken); }

class RoomQueue {
 public:
  /// Queues the session for wake(). Its command must return Wait::kBackend.
  void add(const Session& session) { sessions_.push_back(session.id); }
  /// Resumes the `count` sessions that have waited longest.
  void wake(relay::Clients& clients, size_t count) {
    for (; count > 0 && !sessions_.empty(); --count) {
      const base::SlabId session = sessions_.front();
      sessions_.pop_front();
      clients.on_room(session);
    }
  }

 private:
  std::deque<base::SlabId> sessions_;
};

}  // namespace quorate::redis
