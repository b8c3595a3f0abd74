#include "proxy/quorum/repair/check_queue.h"

#include <algorithm>
#include <utility>

#include "proxy/quorum/key_table.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/repair/sweep_schedule.h"
#include "proxy/quorum/repair/sweep_state.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

bool CheckQueue::has_room() const {
  if (under_way_ >= limits::kSweepKeys) return false;
  return expected_state_ <= limits::kSmallValueBytes ||
         under_way_ * expected_state_ * limits::kCopiesOfState < context_.options().value_bytes;
}

bool CheckQueue::advance(bool is_copying) {
  if (std::exchange(pass_, sweep_state_.pass()) != sweep_state_.pass())
    expected_state_ = context_.options().part_size * limits::kPartsAtOnce;
  if (!is_copying && !postponed_.empty()) {  // one key at a time, because it may start a copy
    waiting_.push_front(std::move(postponed_.front()));
    postponed_.pop_front();
  }
  for (; !waiting_.empty() && has_room() && schedule_.may_work(); waiting_.pop_front()) {
    exists_.assign_own({"exists", waiting_.front()});
    schedule_.charge(limits::kRepairCost);
    operations_.add(Origin::kSweep, 0, exists_).caller.is_answered = true;  // no client waits
    ++under_way_;
  }
  return waiting_.empty() && postponed_.empty() && under_way_ == 0;
}

void CheckQueue::postpone(Operation& operation) {
  postponed_.emplace_back(operation.key->name);
  operation.check.in_sync = operation.set.all();  // no replica counts as lacking yet
  operations_.finish(operation);
}

void CheckQueue::on_copy_ended() {
  if (!postponed_.empty()) schedule_.wake_now();
}

void CheckQueue::on_operation_finished(const Operation& operation) {
  --under_way_;
  const size_t state = operation.proposal.is_state_known ? operation.state.payload.size() : 0;
  // A check may have failed because its state did not fit into the memory.
  if (operation.check.in_sync != 0) expected_state_ = expected_state_ / 8 * 7;
  expected_state_ = std::max(state, expected_state_);
  const uint16_t slot = operation.key->slot;
  const ReplicaSet set(context_.table(), slot);
  if (operation.check.in_sync != 0 || !mutated(Mutation::kMoveEndsThoughKeyFailed)) {
    sweep_state_.note_lacking(slot, static_cast<ReplicaMask>(set.all() & ~operation.check.in_sync));
  }
  schedule_.wake_now();
}

}  // namespace quorate::quorum
