// Step: the role of a QuorumCommand that a proxy sends on behalf of a transaction. Each step is
// about one key. proxy/quorum/transactions/two_phase_commit.h describes the protocol.
//
//   kind       arguments                   reply
//   kRead      a read command              the key's state, then the command's reply
//   kLock      key                         the key's state; nil if the key has changed since WATCH
//   kConfirm   a write command or MULTI    its reply; nil if the lock has already ended
//   kReplace   key, type, expiry, value    OK; nil if the lock has already ended
//   kUnlock    key                         OK; nil if the lock has already ended
//   kAsk       record key, locked key      1 if the transaction is over, else 0
//   kCommit    record key, record          OK
//   kRelease   record key                  OK
//   kRecover   record key                  the record, or nil
#pragma once

#include <cstdint>

#include "backends/redis/quorum/lock_mark.h"

namespace quorate::redis {

struct Step {
  /// The order is part of the format of forwards and records.
  enum class Kind : uint8_t {
    kNone,
    kRead,
    kLock,
    kConfirm,
    kReplace,
    kUnlock,
    kAsk,
    kCommit,
    kRelease,
    kRecover,
  };
  Kind kind = Kind::kNone;
  TransactionId transaction{};  ///< zero for the reads of a snapshot
  uint64_t time_us = 0;         ///< kConfirm: the cluster's time at which the command counts as run

  bool ends_lock() const { return kind >= Kind::kConfirm && kind <= Kind::kUnlock; }
  /// Returns true if waiting commands may depend on the step, so that it needs room before them.
  bool frees_keys() const { return ends_lock() || kind == Kind::kAsk; }
  /// Returns true if the step must not wait behind commands, which may wait for its transaction.
  bool passes_queue() const { return kind == Kind::kRead || ends_lock(); }
  /// Returns true if the step may go on although `holder` has locked its key.
  bool passes_lock(const TransactionId& holder) const {
    return ends_lock() || (kind == Kind::kRead && transaction == holder);
  }
  /// Returns true if the step runs only at the transaction coordinator, and only under the term of
  /// `transaction`.
  bool is_bound_to_term() const { return kind >= Kind::kCommit; }
};

}  // namespace quorate::redis
