// ReplyBudget: bounds the bytes that the transactions of a worker have read and still keep. A short
// command may read a large value, so the room that its client has reserved does not cover them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>

#include "backends/redis/quorum/quorum_command.h"
#include "proxy/quorum/limits.h"

namespace quorate::quorum {

class ReplyBudget {
 public:
  /// The bytes of one attempt. They are given back when the share is destroyed.
  class Share {
   public:
    Share() = default;
    explicit Share(ReplyBudget& room) : room_(&room) {}
    Share(Share&& other) noexcept : room_(other.room_), bytes_(std::exchange(other.bytes_, 0)) {}
    Share& operator=(Share&& other) noexcept {
      std::swap(room_, other.room_);
      std::swap(bytes_, other.bytes_);
      return *this;
    }
    ~Share() {
      if (bytes_ != 0) room_->used_ -= bytes_;
    }

    void add(size_t bytes) {
      bytes_ += bytes;
      room_->used_ += bytes;
    }
    /// Returns true if the attempt could not succeed even alone.
    bool is_too_large() const { return bytes_ > room_->max_; }
    /// Returns true if the attempt should make way for the others. The other shares get only a
    /// part of the room, because their values are copied.
    bool is_congested() const {
      return bytes_ > limits::kSmallValueBytes &&
             room_->used_ - bytes_ > room_->max_ / limits::kCopiesOfMovedValue;
    }

   private:
    ReplyBudget* room_ = nullptr;
    size_t bytes_ = 0;
  };

  /// `value_bytes` is Options::value_bytes.
  explicit ReplyBudget(size_t value_bytes)
      : max_(std::clamp(value_bytes, 2 * redis::kLargestTransaction,
                        limits::kTransactionReplyBytes)) {}

 private:
  const size_t max_;
  size_t used_ = 0;
};

}  // namespace quorate::quorum
