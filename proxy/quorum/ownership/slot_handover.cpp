#include "proxy/quorum/ownership/slot_handover.h"

#include "consensus/cluster/record_keys.h"
#include "consensus/cluster/replica_table.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/peers.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/replica_set.h"
#include "proxy/quorum/servers.h"
#include "proxy/quorum/transactions/two_phase_commit.h"

namespace quorate::quorum {

SlotHandover::SlotHandover(const SlotHandoverDependencies& dependencies)
    : SlotHandoverDependencies(dependencies), backoffs_(cluster::kSlots) {}

void SlotHandover::on_slot_owned(uint16_t slot) {
  Backoff& backoff = backoffs_[slot];
  backoff.failed_offers = 0;
  backoff.until = std::min(backoff.until, context_.now() + limits::kOfferPause);
  if (context_.table().slot(slot).owner != context_.self()) claim(slot);
}

void SlotHandover::on_drain_stage() {
  if (!context_.has_table()) return;
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    if (context_.is_leaving() && slots_[slot].stage == Slot::Stage::kInstalling) slots_.lose(slot);
    if (slots_.is_left_to_us(slot) && ReplicaSet(context_.table(), slot).count > 0) {
      slots_.install_soon(slot);
    }
  }
}

void SlotHandover::give_up_released() {
  release_ends_at_ = std::min(release_ends_at_, context_.now() + limits::kReleaseTime);
  const bool is_late = context_.now() >= release_ends_at_;
  for (const uint16_t slot : std::vector(slots_.released())) {
    if (is_late || !is_busy(slot)) slots_.lose(slot);
  }
  if (slots_.released().empty()) release_ends_at_ = base::kNever;
}

bool SlotHandover::is_quiescent(OwnerWork work) const {
  if (work == OwnerWork::kTransactions) {
    const bool is_given_up =
        slots_[cluster::kTransactionSlot].is_released || !context_.may_coordinate();
    return !is_given_up || !is_busy(cluster::kTransactionSlot);
  }
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    const bool is_released = slots_[slot].is_released && slot != cluster::kTransactionSlot;
    if ((is_released || context_.is_leaving()) && operations_.is_any_executing(slot)) return false;
  }
  return true;
}

bool SlotHandover::is_busy(uint16_t slot) const {
  return operations_.is_any_executing(slot) ||
         (slot == cluster::kTransactionSlot && transactions_.is_committing());
}

void SlotHandover::offer_if_stuck(uint16_t slot) {
  const Slot& state = slots_[slot];
  Backoff& backoff = backoffs_[slot];
  if (backoff.until > context_.now()) return;
  const ReplicaSet set(context_.table(), slot);
  if (!set.can_serve(set.all())) return;  // no proxy can serve a slot that lost its replicas
  const bool is_stuck =
      state.stage == Slot::Stage::kOwned
          ? servers_.seems_without_quorum(slot)
          : state.stage == Slot::Stage::kInstalling &&
                state.installing_since + context_.forwarded_timeout() <= context_.now();
  if (!is_stuck) return;
  const cluster::SessionId next = peers_.successor_of(slot);
  if (next == cluster::SessionId{}) return;
  backoff.until = context_.now() + limits::kOfferPause * (1 << backoff.failed_offers);
  if (backoff.failed_offers < limits::kLargestOfferShift) ++backoff.failed_offers;
  output_.slot_requests.push_back({Output::SlotRequest::Kind::kRecordOwner, slot, next});
}

void SlotHandover::on_time() {
  if (slots_.released().empty()) release_ends_at_ = base::kNever;
  if (slot_requests_at_ > context_.now()) return;
  slot_requests_at_ = base::kNever;
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    const bool is_kept = slots_.is_owned(slot) && !slots_[slot].is_released;
    if (is_kept && context_.table().slot(slot).owner != context_.self()) claim(slot);
  }
}

void SlotHandover::claim(uint16_t slot) {
  output_.slot_requests.push_back({Output::SlotRequest::Kind::kRecordOwner, slot, context_.self()});
  slot_requests_at_ = std::min(slot_requests_at_, context_.now() + limits::kSlotRequestRetry);
}

}  // namespace quorate::quorum
