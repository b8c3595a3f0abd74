#include "proxy/quorum/repair/sweeper.h"

#include "proxy/quorum/key_table.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/repair/copy_error_tracker.h"
#include "proxy/quorum/repair/large_value_copier.h"
#include "proxy/quorum/repair/sweep_scanner.h"
#include "proxy/quorum/repair/sweep_schedule.h"
#include "proxy/quorum/repair/sweep_state.h"
#include "proxy/quorum/repair/tombstones.h"

namespace quorate::quorum {

Sweeper::Sweeper(const Context& context, Output& output, Counters& counters,
                 const Operations& operations, SlotOwnership& slots, SweepSchedule& schedule,
                 SweepState& sweep_state, CopyErrorTracker& copy_errors, SweepScanner& scanner,
                 Tombstones& tombstones, const LargeValueCopier& copier)
    : context_(context),
      output_(output),
      counters_(counters),
      operations_(operations),
      slots_(slots),
      schedule_(schedule),
      sweep_state_(sweep_state),
      copy_errors_(copy_errors),
      scanner_(scanner),
      tombstones_(tombstones),
      copier_(copier) {}

void Sweeper::on_time() {
  if (schedule_.next_deadline() > context_.now()) return;
  schedule_.clear_deadline();
  if (!context_.has_table()) return;
  switch (stage_) {
    case Stage::kResting:
      report_moved_slots();
      if (schedule_.is_pass_due()) begin_pass();
      return schedule_.wake_for_next_pass();
    case Stage::kDraining: return drain();
    case Stage::kScanning: return scan();
    case Stage::kWatermarks: return raise_watermarks();
    case Stage::kDropping: return drop_tombstones();
  }
}

void Sweeper::on_answer(const AcceptorRequest& request, const acceptor::Answer* answer) {
  if (request.step != sweep_state_.pass()) return;
  if (stage_ == Stage::kScanning && request.about == About::kScan) {
    if (scanner_.on_scan_answer(request, answer)) scan();
  } else if (stage_ == Stage::kScanning && request.about == About::kPurge) {
    scanner_.on_purge_answer(answer);
  } else if (stage_ == Stage::kWatermarks && request.about == About::kWatermark) {
    tombstones_.on_watermark_answer(request, answer);
  } else if (stage_ == Stage::kDropping && request.about == About::kDropTombstone) {
    tombstones_.on_drop_answer(answer);
  }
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
    progress.slots_in_sync +=
        sweep_state_[slot].was_swept && sweep_state_[slot].lacking == 0 ? 1u : 0u;
    progress.slots_joint += is_joint ? 1u : 0u;
    progress.slots_moved += is_joint && sweep_state_[slot].has_moved ? 1u : 0u;
  }
  return progress;
}

void Sweeper::begin_pass() {
  const bool is_full = schedule_.take_due_pass();
  if (context_.is_leaving() || !context_.has_session()) return;
  for (uint16_t slot = 0; is_full && slot < cluster::kSlots; ++slot) {
    if (slots_.is_left_to_us(slot)) slots_.begin_install(slot);  // the slot joins the next pass
  }
  if (!sweep_state_.begin_pass(is_full)) return;
  schedule_.begin_pass();
  scanner_.begin_pass();
  tombstones_.begin_pass();
  stage_ = Stage::kDraining;
  drain();
}

void Sweeper::drain() {
  const bool is_late = context_.now() >= schedule_.pass_began() + limits::kDrainTime;
  bool is_drained = true;
  for (const auto& operation : operations_.all()) {
    if (!operation->is<Proposing>()) continue;
    const uint16_t slot = operation->key->slot;
    if (!sweep_state_.in_pass(slot) || operation->proposal.version > sweep_state_[slot].watermark)
      continue;
    if (is_late) {
      sweep_state_.leave_pass(slot);
    } else {
      is_drained = false;
    }
  }
  if (!is_drained && !mutated(Mutation::kWatermarkBeforeDrained)) {
    return schedule_.wake_at(context_.now() + limits::kRetryDelay);
  }
  stage_ = Stage::kScanning;
  scan();
}

void Sweeper::scan() {
  if (!scanner_.advance(copier_.is_copying())) return;
  scanner_.record_results();
  stage_ = Stage::kWatermarks;
  raise_watermarks();
}

void Sweeper::raise_watermarks() {
  if (!tombstones_.raise_watermarks()) return;
  report_moved_slots();
  stage_ = Stage::kDropping;
  drop_tombstones();
}

void Sweeper::drop_tombstones() {
  if (!tombstones_.drop_tombstones()) return;
  ++counters_.sweeps;
  copy_errors_.forget_repaired();
  stage_ = Stage::kResting;
  sweep_state_.end_pass();
  report_moved_slots();
}

void Sweeper::report_moved_slots() {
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
