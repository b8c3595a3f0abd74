// SweepState: records for each owned slot which replicas have all its keys, and which slots take
// part in the current pass. A slot's record starts empty with each term.
#pragma once

#include <cstdint>
#include <vector>

#include "consensus/base/version.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

class SweepSchedule;

struct SlotSweep {
  bool is_in_pass = false;
  bool was_swept = false;          ///< a pass of this term has found a quorum complete
  bool has_moved = false;          ///< joint phase: the new replicas have all keys
  bool has_tombstones = false;     ///< this pass has found a tombstone at or below `watermark`
  ReplicaMask lacking = 0;         ///< replicas that may lack a key; grows during a pass
  ReplicaMask missed = 0;          ///< replicas that have missed a write since the pass began
  ReplicaMask with_watermark = 0;  ///< replicas that have acknowledged `watermark`
  base::Term term;                 ///< the slot's term when the pass began
  base::Version watermark;         ///< the last version before the pass
  base::Version raised;            ///< the highest watermark that was sent under the slot's term
};

class SweepState {
 public:
  SweepState(const Context& context, const SlotOwnership& slots, SweepSchedule& schedule);

  const SlotSweep& operator[](uint16_t slot) const { return records_[slot]; }
  void on_slot_owned(uint16_t slot);
  /// Records that a proposal has not reached these replicas, and requests a pass to repair them.
  void note_missed(uint16_t slot, ReplicaMask replicas);
  /// Records a client's write that has been chosen, and requests the pass that it makes necessary.
  void note_write(const Operation& operation);

  /// Returns false if no slot needs the pass. Otherwise chooses the slots and their watermarks.
  bool begin_pass(bool is_full);
  /// Returns the number of the current pass. Answers with another number are late.
  uint32_t pass() const { return pass_; }
  /// Returns the slots that the pass began with. Some may have left it: see in_pass().
  const std::vector<uint16_t>& pass_slots() const { return pass_slots_; }
  bool in_pass(uint16_t slot) const;
  void leave_pass(uint16_t slot) { records_[slot].is_in_pass = false; }
  /// Records that the pass has skipped some work, so that another pass is needed.
  void note_partial() { is_partial_ = true; }
  void note_lacking(uint16_t slot, ReplicaMask replicas) { records_[slot].lacking |= replicas; }
  void note_tombstone(uint16_t slot) { records_[slot].has_tombstones = true; }
  /// Ends the scan of a slot. `scanned`: the replicas that have listed all their keys.
  void note_scanned(uint16_t slot, const ReplicaSet& set, ReplicaMask scanned);
  void note_watermark_sent(uint16_t slot) { records_[slot].raised = records_[slot].watermark; }
  void note_watermark_answer(uint16_t slot, cluster::BackendSerial backend, bool is_raised);
  void end_pass();

 private:
  bool is_urgent(uint16_t slot) const;
  /// Returns the replicas that must have every key before the slot has moved.
  ReplicaMask new_replicas_of(const ReplicaSet& set) const;

  const Context& context_;
  const SlotOwnership& slots_;
  SweepSchedule& schedule_;

  std::vector<SlotSweep> records_;  // by slot
  std::vector<uint16_t> pass_slots_;
  uint32_t pass_ = 0;
  bool is_partial_ = false;
};

}  // namespace quorate::quorum
