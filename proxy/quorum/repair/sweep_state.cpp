#include "proxy/quorum/repair/sweep_state.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "proxy/quorum/gc/write_tracker.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/repair/sweep_schedule.h"
#include "proxy/quorum/servers.h"

namespace quorate::quorum {

SweepState::SweepState(const Context& context, const Servers& servers, const SlotOwnership& slots,
                       SweepSchedule& schedule)
    : context_(context),
      servers_(servers),
      slots_(slots),
      schedule_(schedule),
      records_(cluster::kSlots) {}

void SweepState::on_slot_owned(uint16_t slot) {
  records_[slot] = {};
  schedule_.expect_slots();
}

void SweepState::note_missed(uint16_t slot, ReplicaMask replicas) {
  if (replicas == 0 || !slots_.is_owned(slot)) return;
  SlotSweep& record = records_[slot];
  record.missed |= replicas;
  record.up_to_date = static_cast<ReplicaMask>(record.up_to_date & ~replicas);
  const ReplicaSet set(context_.table(), slot);
  const ReplicaMask silent = servers_.silent_of(set) & replicas;
  if (silent != replicas) schedule_.want_pass_soon();
  for (const uint8_t i : set.each(silent)) awaited_.insert(set.replicas[i].serial);
}

void SweepState::on_server_back(cluster::BackendSerial backend) {
  if (awaited_.erase(backend) != 0) schedule_.want_pass_soon();
}

ReplicaMask SweepState::complete_through(uint16_t slot, uint64_t counter) const {
  const SlotSweep& record = records_[slot];
  if (mutated(Mutation::kWatermarkThoughLacking)) return ReplicaSet(context_.table(), slot).all();
  const bool was_swept = counter <= record.swept_through;
  return was_swept || mutated(Mutation::kWatermarkThoughMissed) ? record.complete
                                                                : record.up_to_date;
}

bool SweepState::begin_pass(bool is_full, const WriteTracker& writes) {
  pass_slots_.clear();
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    const Slot& state = slots_[slot];
    if (state.stage != Slot::Stage::kOwned || !(is_full || is_urgent(slot))) continue;
    SlotSweep& record = records_[slot];
    record.is_in_pass = true;
    record.lacking = record.missed = record.with_watermark = 0;
    record.term = state.term;
    record.watermark = {state.term, writes.closed_through(slot)};
    pass_slots_.push_back(slot);
  }
  if (pass_slots_.empty()) return false;
  ++pass_;
  if (!std::exchange(is_restarting_, false)) {
    young_until_ = context_.now() + limits::kSweepRestartTime;
  }
  is_partial_ = false;
  failures_.clear();
  return true;
}

bool SweepState::in_pass(uint16_t slot) const {
  const Slot& state = slots_[slot];
  return !context_.is_leaving() && state.stage == Slot::Stage::kOwned &&
         records_[slot].is_in_pass && records_[slot].term == state.term;
}

bool SweepState::abandon_pass() {
  int inside = 0;
  int waiting = 0;
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    if (!slots_.is_owned(slot)) continue;
    if (in_pass(slot) && records_[slot].was_swept) return false;  // the next pass may leave it out
    if (!records_[slot].was_swept) ++(in_pass(slot) ? inside : waiting);
  }
  if (inside > 0 && waiting <= (context_.now() < young_until_ ? 0 : inside)) return false;
  is_restarting_ |= inside > 0;
  for (const uint16_t slot : pass_slots_) records_[slot].is_in_pass = false;
  return true;
}

void SweepState::note_lacking(uint16_t slot, ReplicaMask replicas) {
  SlotSweep& record = records_[slot];
  record.lacking |= replicas;
  record.complete = static_cast<ReplicaMask>(record.complete & ~replicas);
  record.up_to_date &= record.complete;
}

uint8_t SweepState::note_failure(cluster::BackendSerial backend) {
  uint8_t& failures = failures_[backend];
  if (failures < limits::kScanFailures) ++failures;
  return failures;
}

void SweepState::note_success(cluster::BackendSerial backend) {
  if (!has_failed(backend)) failures_.erase(backend);
}

bool SweepState::has_failed(cluster::BackendSerial backend) const {
  const auto found = failures_.find(backend);
  return found != failures_.end() && found->second == limits::kScanFailures;
}

void SweepState::note_scanned(uint16_t slot, ReplicaMask scanned) {
  const ReplicaSet set(context_.table(), slot);
  if (mutated(Mutation::kNamesFromTwo) && std::popcount(scanned) >= 2) scanned = set.all();
  note_lacking(slot, static_cast<ReplicaMask>(set.all() & ~scanned));
  SlotSweep& record = records_[slot];
  const auto complete = static_cast<ReplicaMask>(set.all() & ~record.lacking);
  record.was_swept = set.is_read_quorum(complete);
  if (!record.was_swept) return;
  record.complete = complete;
  record.up_to_date = static_cast<ReplicaMask>(complete & ~record.missed);
  record.swept_through = record.watermark.counter;
}

void SweepState::note_watermark_sent(uint16_t slot, const base::Version& watermark) {
  records_[slot].raised = std::max(records_[slot].raised, watermark);
}

void SweepState::note_watermark_answer(uint16_t slot, cluster::BackendSerial backend,
                                       bool is_raised) {
  if (!in_pass(slot)) return;
  SlotSweep& record = records_[slot];
  const ReplicaSet set(context_.table(), slot);
  (is_raised ? record.with_watermark : record.lacking) |= set.mask_of(backend);
  record.has_moved = set.is_write_quorum(record.with_watermark) &&
                     (new_replicas_of(set) & ~record.with_watermark) == 0;
}

void SweepState::end_pass() {
  std::erase_if(awaited_, [&](auto one) { return context_.table().find_backend(one) == nullptr; });
  for (const auto& [backend, failures] : failures_) {
    if (has_failed(backend)) awaited_.insert(backend);
  }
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
  // A draining backend is not awaited, so an operator can remove a backend that cannot be filled.
  const ReplicaMask draining = set.where([&](uint8_t i) {
    return context_.table().backends()[set.replicas[i].index].state ==
           cluster::BackendState::kDraining;
  });
  return static_cast<ReplicaMask>(set.next & ~set.current & ~draining);
}

}  // namespace quorate::quorum
