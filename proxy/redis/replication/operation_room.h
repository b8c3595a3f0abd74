// OperationRoom: bounds the running operations of one worker's clients, by a share of max_memory.
// An operation goes on when its client is closed, so shedding cannot free it: it must wait to
// start.
//
// The number of operations is bounded, which suffices for small ones. Every other operation has a
// *weight*: the size of its command, and of the reply that its client's last replies suggest. Heavy
// operations start while their running weights are within one share. Light ones have two shares of
// their own, so neither kind queues behind the other. One operation counts for a share at most.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <string_view>

#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/replication/room_queue.h"

namespace quorate::redis {

class OperationRoom {
 public:
  explicit OperationRoom(Core& relay) : relay_(relay) {}

  /// Computes the bounds again, because max_memory may have changed.
  void adopt_memory_limit();
  /// Returns the most operations that may run at the same time.
  size_t capacity() const { return capacity_; }

  /// Returns the weight of the session's command of `bytes`, or 0 for a small operation.
  size_t weight_of(const Session& session, size_t bytes, bool is_read) const {
    size_t reply = session.expected_reply;
    if (reply == 0 && is_read) reply = first_reply_;
    const size_t weight = bytes + reply / 2;  // a reply has fewer copies than a command
    return weight <= kSmall ? 0 : std::min(weight, share_);
  }
  /// Records a reply, for the weight of the session's next commands. An error tells nothing.
  void note_reply(Session& session, std::string_view reply) {
    if (reply.starts_with('-')) return;
    if (session.expected_reply == 0)
      first_reply_ = std::max({reply.size(), first_reply_ / 8 * 7, kLight});
    session.expected_reply = std::max(reply.size() + 1, session.expected_reply / 2);
  }

  bool admits(size_t weight) const {
    if (weight == 0) return true;
    return weight <= kLight ? light_weights_ < share_ * kSharesOfLight : heavy_weights_ < share_;
  }
  /// Like admits(), for one of a command's many keys. Such commands leave room for others.
  bool admits_part(size_t weight) const {
    return weight == 0 || light_weights_ + heavy_weights_ < share_ / 2;
  }
  void add(size_t weight) { (weight <= kLight ? light_weights_ : heavy_weights_) += weight; }
  void remove(size_t weight) { (weight <= kLight ? light_weights_ : heavy_weights_) -= weight; }

  /// Queues a session that was not admitted. Its command must return Wait::kBackend.
  void wait(const Session& session, size_t weight);
  /// Resumes as many sessions as there is room for, while `running` operations run.
  void wake(size_t running);

 private:
  static constexpr size_t kSmall = 512;
  static constexpr size_t kLight = 16 * limits::kKiB;
  static constexpr size_t kSharesOfLight = 2;

  struct HeavyWaiter {
    base::SlabId session;
    size_t weight;
  };

  Core& relay_;
  size_t capacity_ = limits::kReplicatedOperations;
  size_t share_ = 0;
  size_t light_weights_ = 0;
  size_t heavy_weights_ = 0;
  size_t first_reply_ = kLight;  // the size that a client without a history is expected to read
  RoomQueue waiters_;
  std::deque<HeavyWaiter> heavy_waiters_;
};

}  // namespace quorate::redis
