#include "proxy/quorum/transactions/transaction_coordinator.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/record_keys.h"
#include "consensus/ring/hash.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/owner_router.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/transactions/preparer.h"
#include "proxy/quorum/transactions/record_key_table.h"

namespace quorate::quorum {

namespace {

constexpr uint8_t kWaitsForVersion = 50;  // of limits::kRetryDelay each
constexpr std::string_view kLacksVersion =
    "-TRYAGAIN commands of several keys need cluster version 3: every member must have started "
    "once, with release 0.3.0 or later; see `quorate member list`\r\n";

}  // namespace

void TransactionCoordinator::start(Operation& command) {
  if (!context_.table().has_transactions()) {
    // A new cluster raises its cluster version within a moment.
    if (++command.direct.attempts < kWaitsForVersion) return router_.route_later(command);
    return operations_.end_with(command, End::kFailed, kLacksVersion);
  }
  const bool takes_snapshot = command.is<Queued>() && command.caller.origin == Origin::kClient &&
                              command.command.is_read() &&
                              snapshot_weight_ < limits::kTransactionWeight;
  if (!takes_snapshot) return router_.route(command);
  Command& snapshot = add(command);
  snapshot.stage = Command::Stage::kSnapshot;
  snapshot_weight_ += snapshot.plan->weight();
  snapshot.attempt = preparer_.begin(snapshot.ref, snapshot.plan, {}, 0);
}

void TransactionCoordinator::admit(Operation& command) {
  Command& added = add(command);
  for (const redis::TransactionPlan::Key& key : added.plan->keys()) {
    added.hashes.push_back(ring::hash_of(ring::HashKind::kXxh3, key.name));
  }
  std::ranges::sort(added.hashes);
  added.hashes.erase(std::unique(added.hashes.begin(), added.hashes.end()), added.hashes.end());
  join_queues(added);
}

void TransactionCoordinator::on_deadline(Operation& command) {
  Command* open = find(command.ref());
  if (open == nullptr) return operations_.end_with(command, End::kUnknown, kLostResults);
  const bool is_committing =
      !preparer_.cancel(open->attempt) && open->stage == Command::Stage::kAttempting;
  if (is_committing) return on_ended(open->ref, End::kUnknown, kUnknownTransaction);
  on_ended(open->ref, End::kFailed,
           "-TRYAGAIN the transaction did not get all its keys in time; nothing was applied\r\n");
}

void TransactionCoordinator::begin_attempts() {
  while (!first_in_queues_.empty()) {
    Command* command = find(first_in_queues_.front());
    const bool is_coordinator = slots_.is_owned(cluster::kTransactionSlot) &&
                                !slots_[cluster::kTransactionSlot].is_released &&
                                context_.may_coordinate();
    if (command != nullptr && is_coordinator) {
      const auto id = record_keys_.take(command->plan->weight());
      if (!id) return;
      command->stage = Command::Stage::kAttempting;
      command->attempt = preparer_.begin(command->ref, command->plan, *id, command->failures);
    } else if (command != nullptr) {
      Operation& operation = remove(*command);
      operations_.set_executing(operation, false);
      router_.route_later(operation);
    }
    first_in_queues_.pop_front();
  }
}

void TransactionCoordinator::on_tick() {
  for (const OperationRef ref : std::exchange(pausing_, {})) {
    if (Command* command = find(ref)) resume(*command);
  }
}

void TransactionCoordinator::on_given_up(OperationRef ref) {
  Command* command = find(ref);
  if (command == nullptr) return;
  ++counters_.attempts_given_up;
  if (command->stage == Command::Stage::kSnapshot) return router_.route(remove(*command));
  leave_queues(*command);
  if (++command->failures == 1) return resume(*command);
  pausing_.push_back(ref);
}

void TransactionCoordinator::on_ended(OperationRef ref, End end, std::string_view reply) {
  if (Command* command = find(ref)) operations_.end_with(remove(*command), end, reply);
}

void TransactionCoordinator::on_committed(OperationRef ref) {
  if (Command* command = find(ref)) remove(*command);
}

TransactionCoordinator::Command& TransactionCoordinator::add(Operation& command) {
  command.enter<Transacting>();
  return commands_[command.index] = {command.ref(), redis::TransactionPlan::of(command.command)};
}

TransactionCoordinator::Command* TransactionCoordinator::find(OperationRef ref) {
  const auto found = commands_.find(ref.index);
  const bool is_same = found != commands_.end() && found->second.ref.generation == ref.generation;
  return is_same ? &found->second : nullptr;
}

void TransactionCoordinator::resume(Command& command) {
  // A command with one unreachable key must not lock its other keys again and again.
  if (preparer_.has_steps_left(command.attempt)) return pausing_.push_back(command.ref);
  join_queues(command);
}

void TransactionCoordinator::join_queues(Command& command) {
  command.stage = Command::Stage::kWaiting;
  if (queues_.join(command.ref.index, command.hashes)) first_in_queues_.push_back(command.ref);
}

void TransactionCoordinator::leave_queues(Command& command) {
  command.stage = Command::Stage::kPausing;
  for (const KeyQueues::Waiter next : queues_.leave(command.ref.index, command.hashes)) {
    first_in_queues_.push_back(commands_.at(next).ref);
  }
}

Operation& TransactionCoordinator::remove(Command& command) {
  const OperationRef ref = command.ref;
  if (command.stage == Command::Stage::kSnapshot) {
    snapshot_weight_ -= command.plan->weight();
  } else if (command.stage != Command::Stage::kPausing) {
    leave_queues(command);
  }
  commands_.erase(ref.index);
  return *operations_.find(ref);
}

}  // namespace quorate::quorum
