// An attempt of a transaction: what Preparer hands to Committer, and how both tell
// TransactionCoordinator of its end.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/transaction_plan.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/transactions/reply_budget.h"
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
