#include "proxy/quorum/repair/sweeper.h"

#include "proxy/quorum/byzantine/slot_rewriter.h"
#include "proxy/quorum/byzantine/unconfirmed_terms.h"
#include "proxy/quorum/gc/write_tracker.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/repair/bulk_checker.h"
#include "proxy/quorum/repair/copy_error_tracker.h"
#include "proxy/quorum/repair/large_value_copier.h"
#include "proxy/quorum/repair/sweep_scanner.h"
#include "proxy/quorum/repair/sweep_schedule.h"
#include "proxy/quorum/repair/sweep_state.h"

namespace quorate::quorum {

void Sweeper::on_time() {
  if (schedule_.next_deadline() > context_.now()) return;
  schedule_.clear_deadline();
  if (!context_.has_table()) return;
  switch (stage_) {
    case Stage::kResting:
      report_to_group();
      if (schedule_.is_pass_due()) begin_pass();
      return schedule_.wake_for_next_pass();
    case Stage::kScanning: return scan();
    case Stage::kWatermarks: return raise_watermarks();
  }
}

void Sweeper::on_answer(const AcceptorRequest& request, const acceptor::Answer* answer) {
  if (request.about == About::kScan) return scanner_.on_scan_answer(request, answer);
  if (request.about == About::kBulk) return bulk_.on_answer(request, answer);
  if (request.about == About::kPurge) return scanner_.on_purge_answer(request, answer);
  --watermarks_;
  slots_.note_if_stale(request.slot, answer);
  sweep_state_.note_watermark_answer(request.slot, request.backend, is_applied(answer));
  schedule_.wake_now();
}

SweepProgress Sweeper::progress() const {
  SweepProgress progress;
  progress.is_under_way = stage_ != Stage::kResting;
  progress.copies = copy_errors_.report();
  if (!context_.has_table()) return progress;
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    if (!slots_.is_owned(slot)) continue;
    const bool is_joint = context_.table().slot(slot).phase == cluster::SlotPhase::kJoint;
    ++progress.slots;
    const SlotSweep& record = sweep_state_[slot];
    if (record.was_swept && (record.lacking | record.missed) == 0) ++progress.slots_in_sync;
    if (is_joint) ++progress.slots_joint;
    if (is_joint && record.has_moved) ++progress.slots_moved;
    if (is_joint) progress.slots_copied += record.has_moved ? 1 : scanner_.share_found(slot);
  }
  return progress;
}

void Sweeper::begin_pass() {
  const bool is_full = schedule_.take_due_pass();
  if (context_.is_leaving() || !context_.has_session()) return schedule_.skip_pass();
  for (uint16_t slot = 0; is_full && slot < cluster::kSlots; ++slot) {
    if (slots_.is_left_to_us(slot)) slots_.begin_install(slot);  // the slot joins the next pass
  }
  if (!sweep_state_.begin_pass(is_full, writes_)) return schedule_.skip_pass();
  schedule_.begin_pass();
  rewriter_.begin_pass();
  scanner_.begin_pass();
  stage_ = Stage::kScanning;
  scan();
}

void Sweeper::scan() {
  if (!scanner_.advance(copier_.is_copying())) return;
  scanner_.record_results();
  for (const uint16_t slot : sweep_state_.pass_slots()) {
    if (!sweep_state_.in_pass(slot)) continue;
    const SlotSweep& record = sweep_state_[slot];
    if (record.was_swept) rewriter_.on_swept(slot);
    if (record.lacking != 0) terms_.outbid(slot, !record.was_swept);
  }
  stage_ = Stage::kWatermarks;
  next_slot_ = 0;
  raise_watermarks();
}

void Sweeper::raise_watermarks() {
  const std::vector<uint16_t>& slots = sweep_state_.pass_slots();
  while (next_slot_ < slots.size() && watermarks_ < limits::kSweepKeys) {
    raise_watermark(slots[next_slot_++]);
  }
  if (watermarks_ != 0) return;
  ++counters_.sweeps;
  copy_errors_.forget_repaired();
  stage_ = Stage::kResting;
  sweep_state_.end_pass();
  report_to_group();
}

void Sweeper::raise_watermark(uint16_t slot) {
  const SlotSweep& record = sweep_state_[slot];
  if (!sweep_state_.in_pass(slot) || !record.was_swept ||
      context_.table().slot(slot).phase != cluster::SlotPhase::kJoint) {
    return;
  }
  sweep_state_.note_watermark_sent(slot, record.watermark);
  const ReplicaSet set(context_.table(), slot);
  for (const uint8_t i : set.each(sweep_state_.complete_through(slot, record.watermark.counter))) {
    const ReplicaSet::Replica& replica = set.replicas[i];
    ++watermarks_;
    requests_.send({.about = About::kWatermark, .slot = slot, .backend = replica.serial},
                   replica.serial, {context_.options().pool, slot, replica.incarnation, {}},
                   acceptor::RaiseWatermark{record.term, record.watermark.counter});
  }
}

void Sweeper::report_to_group() {
  rewriter_.request_watermarks();
  for (uint16_t slot = 0; slot < cluster::kSlots; ++slot) {
    const Slot& state = slots_[slot];
    if (state.stage != Slot::Stage::kOwned) continue;
    if (context_.table().slot(slot).phase != cluster::SlotPhase::kJoint) continue;
    if (!sweep_state_[slot].has_moved && !mutated(Mutation::kEndMoveBeforeComplete)) continue;
    output_.slot_requests.push_back(
        {Output::SlotRequest::Kind::kEndMove, slot, context_.self(), state.term.configuration()});
    schedule_.wake_at(context_.now() + limits::kSweepTimeout);
  }
}

}  // namespace quorate::quorum
