// An attempt of a transaction: what Preparer hands to Committer, and how both tell
// TransactionCoordinator of its end.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/redis/quorum/transaction_plan.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/transactions/steps.h"

namespace quorate::quorum {

inline constexpr std::string_view kUnknownTransaction =
    "-INDETERMINATE transaction outcome unknown: all of it or nothing is applied\r\n";
inline constexpr std::string_view kLostResults =
    "-INDETERMINATE the transaction is committed, but its replies are lost\r\n";

/// Learns how an attempt ends. Each attempt calls it once, unless the attempt is cancelled.
class AttemptListener {
 public:
  /// Nothing was applied, and another attempt may succeed.
  virtual void on_given_up(OperationRef command) = 0;
  /// The command ends with this reply.
  virtual void on_ended(OperationRef command, End end, std::string_view reply) = 0;
  /// The record is chosen. Committer gives the reply.
  virtual void on_committed(OperationRef command) = 0;

 protected:
  ~AttemptListener() = default;
};

/// Bounds the bytes that the attempts of a worker have read and still keep. A short command may
/// read a large value, so the room that its client has reserved does not cover them.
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

/// An attempt, with all that its first phase has found.
struct Prepared {
  OperationRef command{};
  std::shared_ptr<const redis::TransactionPlan> plan{};
  TransactionId id{};
  std::vector<bool> is_locked{};  ///< by key; also set if the lock's outcome is unknown
  redis::TransactionPlan::Findings findings{};
  redis::TransactionPlan::Decision decision{};
  ReplyBudget::Share replies{};

  /// REQUIRES: the attempt can no longer commit.
  void unlock_all(Steps& steps) const {
    for (size_t i = 0; i < is_locked.size(); ++i) {
      if (is_locked[i]) steps.unlock(plan->keys()[i].name, id);
    }
  }
};

/// Returns true if the step has not succeeded, but the next one may.
inline bool is_transient(const StepResult& result) {
  return result.end == End::kUnknown || result.reply.starts_with("-TRYAGAIN");
}

}  // namespace quorate::quorum
