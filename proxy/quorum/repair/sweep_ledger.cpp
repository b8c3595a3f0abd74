#include "proxy/quorum/repair/sweep_ledger.h"

#include "proxy/quorum/key_table.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/repair/sweep_schedule.h"

namespace quorate::quorum {

SweepLedger::SweepLedger(const Context& context, const Slots& slots, SweepSchedule& schedule)
    : context_(context), slots_(slots), schedule_(schedule), records_(cluster::kSlots) {}

void SweepLedger::on_slot_owned(uint16_t slot) {
  records_[slot] = {};
  schedule_.hurry(context_.now() + limits::kSweepSoon);
}

void SweepLedger::note_missed(uint16_t slot, PlaceMask places) {
  if (places == 0 || !slots_.is_owned(slot)) return;
  records_[slot].missed |= places;
  schedule_.want_pass_soon();
}

void SweepLedger::note_write(const Operation& operation) {
  const auto reached = static_cast<PlaceMask>(operation.voted(Vote::Kind::kAccepted) |
                                              operation.behind() | operation.outstanding());
  note_missed(operation.key->slot, static_cast<PlaceMask>(operation.set.all() & ~reached));
  // If the home dies now and no command meets the lock, only a pass ends it.
  if (operation.result.holder() != nullptr) schedule_.want_pass_soon();
  if (operation.result.present()) {
    schedule_.expect_expiry(operation.result.expires_at_ms);
  } else {
    schedule_.want_pass_soon();  // to drop the tombstone
  }
}

bool SweepLedger::begin_pass(bool is_whole) {
  pass_slots_.clear();
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    const Slot& state = slots_[slot];
    if (state.stage != Slot::Stage::kOwned || !(is_whole || is_urgent(slot))) continue;
    SlotSweep& record = records_[slot];
    record.is_in_pass = true;
    record.has_tombstones = false;
    record.lacking = record.missed = record.floored = 0;
    record.term = state.term;
    record.floor = {state.term, slots_.counter()};
    pass_slots_.push_back(slot);
  }
  if (pass_slots_.empty()) return false;
  ++pass_;
  is_partial_ = false;
  return true;
}

bool SweepLedger::in_pass(uint16_t slot) const {
  const Slot& state = slots_[slot];
  return !context_.is_leaving() && state.stage == Slot::Stage::kOwned &&
         records_[slot].is_in_pass && records_[slot].term == state.term;
}

void SweepLedger::note_scanned(uint16_t slot, const ReplicaSet& set, PlaceMask scanned) {
  SlotSweep& record = records_[slot];
  record.lacking |= static_cast<PlaceMask>(set.all() & ~scanned);
  record.was_swept = set.is_read_quorum(static_cast<PlaceMask>(set.all() & ~record.lacking));
}

void SweepLedger::note_floor_answer(uint16_t slot, cluster::BackendSerial backend, bool is_raised) {
  if (!in_pass(slot)) return;
  SlotSweep& record = records_[slot];
  const ReplicaSet set(context_.table(), slot);
  (is_raised ? record.floored : record.lacking) |= set.mask_of(backend);
  if (context_.table().slot(slot).phase == cluster::SlotPhase::kJoint) {
    record.has_moved =
        set.is_write_quorum(record.floored) && (newcomers_of(set) & ~record.floored) == 0;
  }
}

void SweepLedger::end_pass() {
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

bool SweepLedger::is_urgent(uint16_t slot) const {
  const SlotSweep& record = records_[slot];
  const bool is_joint = context_.table().slot(slot).phase == cluster::SlotPhase::kJoint;
  return !record.was_swept || (is_joint && !record.has_moved);
}

PlaceMask SweepLedger::newcomers_of(const ReplicaSet& set) const {
  auto newcomers = static_cast<PlaceMask>(set.next & ~set.members);
  for (uint8_t i = 0; i < set.count; ++i) {
    // A draining backend is not awaited, so an operator can remove a backend that cannot be filled.
    if (context_.table().backends()[set.places[i].index].state ==
        cluster::BackendState::kDraining) {
      newcomers = static_cast<PlaceMask>(newcomers & ~(1u << i));
    }
  }
  return newcomers;
}

}  // namespace quorate::quorum
