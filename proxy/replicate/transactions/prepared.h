// Prepared: an attempt of a transaction, with all that its first phase has found.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <vector>

#include "backends/redis/transactions/transaction_plan.h"
#include "proxy/replicate/context.h"
#include "proxy/replicate/limits.h"
#include "proxy/replicate/operation.h"
#include "proxy/replicate/transactions/steps.h"

namespace quorate::replicate {

struct Prepared {
  OperationRef command{};
  std::shared_ptr<const redis::TransactionPlan> plan{};
  TransactionId id{};
  std::vector<bool> is_locked{};  ///< by key; also set if the lock's outcome is unknown
  redis::TransactionPlan::Findings findings{};
  redis::TransactionPlan::Decision decision{};
  size_t reply_bytes = 0;  ///< of the replies that are kept for the client

  /// REQUIRES: the attempt can no longer commit.
  void unlock_all(Steps& steps) const {
    for (size_t i = 0; i < is_locked.size(); ++i) {
      if (is_locked[i]) steps.unlock(plan->keys()[i].name, id);
    }
  }
};

/// Returns the bound of Prepared::reply_bytes.
inline size_t most_reply_bytes(const Context& context) {
  return std::clamp(context.options().value_bytes, 2 * redis::kLargestTransaction,
                    limits::kTransactionReplyBytes);
}

/// Returns true if the step has not succeeded, but the next one may.
inline bool is_passing(const StepResult& result) {
  return result.end == End::kUnknown || result.reply.starts_with("-TRYAGAIN");
}

}  // namespace quorate::replicate
