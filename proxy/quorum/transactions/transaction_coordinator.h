// TransactionCoordinator: decides when the attempts of a command of several keys begin, until one
// is committed.
//
//   in its keys' queues ─► waits for a record key ─► attempt ─► committed, or ended
//        ▲                                              │
//        └──────────────────── pauses ◄─────────────────┘ given up
//
// A command that only reads first makes one attempt at its client's proxy, without locks, queues or
// a record key. That snapshot needs no coordinator, but fails if a key changes meanwhile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "backends/redis/quorum/transaction_plan.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/transactions/attempt.h"
#include "proxy/quorum/transactions/key_queues.h"

namespace quorate::quorum {

struct TransactionCoordinatorDependencies {
  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  const SlotOwnership& slots_;
  OwnerRouter& router_;
  RecordKeyTable& record_keys_;
  Preparer& preparer_;
};

class TransactionCoordinator final : TransactionCoordinatorDependencies, public AttemptListener {
 public:
  explicit TransactionCoordinator(const TransactionCoordinatorDependencies& dependencies)
      : TransactionCoordinatorDependencies(dependencies) {}

  /// Starts the command at the proxy that has received it: as a snapshot, or by routing it.
  void start(Operation& command);
  /// Takes the command. REQUIRES: this worker is the transaction coordinator.
  void admit(Operation& command);
  void on_deadline(Operation& command);
  /// Begins the attempts that may begin.
  void begin_attempts();
  /// Ends the pauses.
  void on_tick();
  bool is_idle() const { return commands_.empty(); }

  void on_given_up(OperationRef ref) override;
  void on_ended(OperationRef ref, End end, std::string_view reply) override;
  void on_committed(OperationRef ref) override;

 private:
  struct Command {
    enum class Stage : uint8_t { kSnapshot, kWaiting, kAttempting, kPausing };
    OperationRef ref;
    std::shared_ptr<const redis::TransactionPlan> plan;
    Stage stage = Stage::kPausing;
    std::vector<uint64_t> hashes{};  ///< of its keys, for KeyQueues
    uint64_t attempt = 0;            ///< Preparer's number of the last attempt
    uint32_t failures = 0;
  };

  Command& add(Operation& command);
  /// Returns nullptr if the command has ended or is committed.
  Command* find(OperationRef ref);
  void resume(Command& command);
  void join_queues(Command& command);
  void leave_queues(Command& command);
  /// Returns the command's operation.
  Operation& remove(Command& command);

  std::map<uint32_t, Command> commands_;  // by the index of the operation
  KeyQueues queues_;
  std::deque<OperationRef> first_in_queues_;
  std::vector<OperationRef> pausing_;
  size_t snapshot_weight_ = 0;
};

}  // namespace quorate::quorum
