// OperationBudget: bounds the running operations of one worker's clients, by a share of max_memory.
// An operation goes on when its client is closed, so shedding cannot free it: it must wait to
// start.
//
// The number of operations is bounded, which suffices for small ones. Every other operation has a
// *weight*: the size of its command, and of the reply that its client's last replies suggest.
// Light, medium and heavy operations each have their own room and queue, so that none waits behind
// operations of a much larger size. They start while their running weights are within that room.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <deque>
#include <string_view>

#include "proxy/redis/common/relay_names.h"
#include "proxy/relay/clients/clients.h"

namespace quorate::redis {

/// Returns how much of `limit` is free, or 0 if `taken` exceeds the limit.
inline size_t room_left(size_t limit, size_t taken) { return limit - std::min(limit, taken); }

/// Sessions that wait until a limit has room again, in order of arrival.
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

class OperationBudget {
 public:
  explicit OperationBudget(Core& relay) : relay_(relay) {}

  /// Computes the bounds again, because max_memory may have changed.
  void adopt_memory_limit();
  /// Returns the most operations that may run at the same time.
  size_t capacity() const { return capacity_; }

  /// Returns the weight of the session's command of `bytes`, or 0 for a small operation.
  size_t weight_of(const Session& session, size_t bytes, bool is_read) const {
    size_t reply = session.expected_reply;
    if (reply == 0 && is_read) reply = first_reply_;
    // Each read of a client's first transaction may bring a large value.
    if (session.transaction != nullptr && !session.has_sent_exec) [[unlikely]]
      reply = std::max(reply, session.transaction->read_commands * limits::kReadBytes);
    const size_t weight = bytes + reply / 2;  // a reply has fewer copies than a command
    return weight <= kSmall ? 0 : weight;
  }
  /// Records a reply, for the weight of the session's next commands.
  void note_reply(Session& session, std::string_view reply) {
    if (reply.starts_with('-')) [[unlikely]]
      return note_error(session, reply);
    if (session.expected_reply == 0)
      first_reply_ = std::max({reply.size(), first_reply_ / 8 * 7, kLight});
    session.expected_reply = std::max(reply.size() + 1, session.expected_reply / 2);
  }

  bool admits(size_t weight) const {
    if (weight == 0) return true;
    if (weight <= kLight) return light_weights_ < share_ * kSharesOfLight;
    return large_[class_of(weight)].weights < share_;
  }
  /// Like admits(), for one of a command's many keys. Such commands leave room for others.
  bool admits_part(size_t weight) const {
    return weight == 0 ||
           (weight <= kLight ? light_weights_ : large_[class_of(weight)].weights) < share_ / 2;
  }
  void add(size_t weight) {
    (weight <= kLight ? light_weights_ : large_[class_of(weight)].weights) += weight;
  }
  void remove(size_t weight) {
    (weight <= kLight ? light_weights_ : large_[class_of(weight)].weights) -= weight;
  }

  /// Queues a session that was not admitted. Its command must return Wait::kBackend.
  void wait(const Session& session, size_t weight);
  /// Resumes as many sessions as there is room for, while `running` operations run.
  void wake(size_t running);

 private:
  static constexpr size_t kSmall = 512;
  static constexpr size_t kLight = 16 * limits::kKiB;
  static constexpr size_t kMedium = 512 * limits::kKiB;
  static constexpr size_t kSharesOfLight = 2;

  struct Waiter {
    base::SlabId session;
    size_t weight;
  };
  struct Large {
    size_t weights = 0;
    std::deque<Waiter> waiters;
  };

  /// An error tells nothing about the size of replies, unless it says that the reply was too large.
  static void note_error(Session& session, std::string_view error);
  static size_t class_of(size_t weight) { return weight <= kMedium ? 0 : 1; }

  Core& relay_;
  size_t capacity_ = limits::kQuorumOperations;
  size_t share_ = 0;
  size_t light_weights_ = 0;
  size_t first_reply_ = kLight;  // the size that a client without a history is expected to read
  RoomQueue waiters_;
  std::array<Large, 2> large_;  // medium, heavy
};

}  // namespace quorate::redis
