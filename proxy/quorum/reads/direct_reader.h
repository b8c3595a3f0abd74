// DirectReader: reads a key from any proxy, in one round trip and without a lease.
//
// A version that a majority reports is chosen. It is also the newest version: every write that was
// acknowledged before the read began is on a majority, and two majorities overlap. A read that
// finds no such agreement, or a lock, goes to the slot's owner.
#pragma once

#include <cstdint>

#include "proxy/quorum/context.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

struct DirectReaderDependencies {
  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  Timers& timers_;
  AcceptorRequests& requests_;
  Servers& servers_;
  SlotOwnership& slots_;
  OwnerRouter& router_;
};

class DirectReader : DirectReaderDependencies {
 public:
  explicit DirectReader(const DirectReaderDependencies& dependencies)
      : DirectReaderDependencies(dependencies) {}

  static bool can_read(const Operation& operation) {
    const Origin origin = operation.caller.origin;
    return operation.command.is_read() && !operation.command.has_several_keys() &&
           (operation.key->is_private
                ? origin == Origin::kClient || origin == Origin::kStep
                : origin == Origin::kClient && !operation.direct.passes_writes);
  }
  void start(Operation& operation);
  void on_answer(Operation& operation, uint8_t replica, const acceptor::Answer* answer);
  /// Asks the remaining replicas, because the first ones are slow.
  void on_hedge(Operation& operation);

 private:
  void ask(Operation& operation, uint8_t replica, bool wants_value);
  void judge(Operation& operation);
  void conclude(Operation& operation, uint8_t replica, ReplicaMask agreeing);
  void leave_to_owner(Operation& operation);
};

}  // namespace quorate::quorum
