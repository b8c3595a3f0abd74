// LockWaits: the operations that have met a lock, at the owner of their key. Normally the
// transaction's own step comes soon, passes the waiting operation, and ends the lock. Otherwise the
// owner asks the transaction coordinator, and ends the lock itself if the transaction is over.
#pragma once

#include <string_view>

#include "proxy/quorum/context.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/transactions/steps.h"

namespace quorate::quorum {

struct LockWaitsDependencies {
  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  Timers& timers_;
  const SlotOwnership& slots_;
  OwnerRouter& router_;
  Steps& steps_;
};

class LockWaits : LockWaitsDependencies {
 public:
  explicit LockWaits(const LockWaitsDependencies& dependencies)
      : LockWaitsDependencies(dependencies) {}

  /// Returns true if the operation now waits until the lock of `holder` has ended.
  bool blocks(Operation& operation, const TransactionId& holder);
  void on_retry(Operation& operation);
  void on_asked(const StepResult& result);

  /// Ends a lock that a sweep has found, if its transaction is over.
  void ask_about(std::string_view key, const TransactionId& holder);
  /// Lets the transaction coordinator finish and release the record, if `key` holds one.
  void ask_about_record(std::string_view key);
};

}  // namespace quorate::quorum
