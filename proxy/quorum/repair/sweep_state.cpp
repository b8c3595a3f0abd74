#include "proxy/quorum/repair/sweep_state.h"

#include "proxy/quorum/key_table.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/repair/sweep_schedule.h"

namespace quorate::quorum {

SweepState::SweepState(const Context& context, const SlotOwnership& slots, SweepSchedule& schedule)
    : context_(context), slots_(slots), schedule_(schedule), records_(cluster::kSlots) {}

void SweepState::on_slot_owned(uint16_t slot) {
  records_[slot] = {};
  schedule_.hurry(context_.now() + limits::kSweepSoon);
}

void SweepState::note_missed(uint16_t slot, ReplicaMask replicas) {
  if (replicas == 0 || !slots_.is_owned(slot)) return;
  records_[slot].missed |= replicas;
  schedule_.want_pass_soon();
}

void SweepState::note_write(const Operation& operation) {
  const auto reached = static_cast<ReplicaMask>(operation.voted(Vote::Kind::kAccepted) |
                                                operation.behind() | operation.outstanding());
  note_missed(operation.key->slot, static_cast<ReplicaMask>(operation.set.all() & ~reached));
  // If the transaction coordinator dies now and no command meets the lock, only a pass ends it.
  if (operation.result.holder() != nullptr) schedule_.want_pass_soon();
  if (operation.result.present()) {
    schedule_.expect_expiry(operation.result.expires_at_ms);
  } else {
    schedule_.want_pass_soon();  // to drop the tombstone
  }
}

bool SweepState::begin_pass(bool is_full) {
  pass_slots_.clear();
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    const Slot& state = slots_[slot];
    if (state.stage != Slot::Stage::kOwned || !(is_full || is_urgent(slot))) continue;
    SlotSweep& record = records_[slot];
    record.is_in_pass = true;
    record.has_tombstones = false;
    record.lacking = record.missed = record.with_watermark = 0;
    record.term = state.term;
    record.watermark = {state.term, slots_.counter()};
    pass_slots_.push_back(slot);
  }
  if (pass_slots_.empty()) return false;
  ++pass_;
  is_partial_ = false;
  return true;
}

bool SweepState::in_pass(uint16_t slot) const {
  const Slot& state = slots_[slot];
  return !context_.is_leaving() && state.stage == Slot::Stage::kOwned &&
         records_[slot].is_in_pass && records_[slot].term == state.term;
}

void SweepState::note_scanned(uint16_t slot, const ReplicaSet& set, ReplicaMask scanned) {
  SlotSweep& record = records_[slot];
  record.lacking |= static_cast<ReplicaMask>(set.all() & ~scanned);
  record.was_swept = set.is_read_quorum(static_cast<ReplicaMask>(set.all() & ~record.lacking));
}

void SweepState::note_watermark_answer(uint16_t slot, cluster::BackendSerial backend,
                                       bool is_raised) {
  if (!in_pass(slot)) return;
  SlotSweep& record = records_[slot];
  const ReplicaSet set(context_.table(), slot);
  (is_raised ? record.with_watermark : record.lacking) |= set.mask_of(backend);
  if (context_.table().slot(slot).phase == cluster::SlotPhase::kJoint) {
    record.has_moved = set.is_write_quorum(record.with_watermark) &&
                       (new_replicas_of(set) & ~record.with_watermark) == 0;
  }
}

void SweepState::end_pass() {
  bool is_any_urgent = false;
  bool is_lacking = is_partial_;
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    if (!slots_.is_owned(slot)) continue;
    SlotSweep& record = records_[slot];
    record.is_in_pass = false;
    record.lacking |= record.missed;
    is_any_urgent |= is_urgent(slot);
    is_lacking |= record.lacking != 0;
  }
  schedule_.end_pass(is_any_urgent, is_lacking);
}

bool SweepState::is_urgent(uint16_t slot) const {
  const SlotSweep& record = records_[slot];
  const bool is_joint = context_.table().slot(slot).phase == cluster::SlotPhase::kJoint;
  return !record.was_swept || (is_joint && !record.has_moved);
}

ReplicaMask SweepState::new_replicas_of(const ReplicaSet& set) const {
  auto new_replicas = static_cast<ReplicaMask>(set.next & ~set.current);
  for (uint8_t i = 0; i < set.count; ++i) {
    // A draining backend is not awaited, so an operator can remove a backend that cannot be filled.
    if (context_.table().backends()[set.replicas[i].index].state ==
        cluster::BackendState::kDraining) {
      new_replicas = static_cast<ReplicaMask>(new_replicas & ~(1u << i));
    }
  }
  return new_replicas;
}

}  // namespace quorate::quorum
