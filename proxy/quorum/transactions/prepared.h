// Prepared: an attempt of a transaction, with all that its first phase has found.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "backends/redis/quorum/transaction_plan.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/transactions/reply_budget.h"
#include "proxy/quorum/transactions/steps.h"

namespace quorate::quorum {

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
