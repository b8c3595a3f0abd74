// SweepState: records for each owned slot which replicas have all its keys, and which slots take
// part in the current pass. A slot's record starts empty with each term.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "consensus/base/version.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/ownership/slot_ownership.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

struct SlotSweep {
  bool is_in_pass = false;
  bool was_swept = false;          ///< a pass of this term has found a quorum complete
  bool has_moved = false;          ///< joint phase: the new replicas have all keys
  ReplicaMask lacking = 0;         ///< replicas that may lack a key; grows during a pass
  ReplicaMask missed = 0;          ///< replicas that have missed a write since the pass began
  ReplicaMask with_watermark = 0;  ///< replicas that have acknowledged `watermark`
  ReplicaMask complete = 0;        ///< replicas that have every key, up to `swept_through`
  ReplicaMask up_to_date = 0;      ///< complete replicas that have missed no write since then
  uint64_t swept_through = 0;      ///< the counter of the watermark of the last successful pass
  base::Term term;                 ///< the slot's term when the pass began
  base::Version watermark;         ///< no write up to this version was open when the pass began
  base::Version raised;            ///< the highest watermark that was sent under the slot's term
};

class SweepState {
 public:
  SweepState(const Context& context, const Servers& servers, const SlotOwnership& slots,
             SweepSchedule& schedule);

  const SlotSweep& operator[](uint16_t slot) const { return records_[slot]; }
  void on_slot_owned(uint16_t slot);
  /// Records that a proposal has not reached these replicas, and requests a pass to repair them.
  /// For silent servers, that request waits for on_server_back().
  void note_missed(uint16_t slot, ReplicaMask replicas);
  /// Requests a pass if the server, which was silent, may lack a key.
  void on_server_back(cluster::BackendSerial backend);
  /// Returns the replicas that may get this counter as their watermark. REQUIRES: no write up to it
  /// is open.
  ReplicaMask complete_through(uint16_t slot, uint64_t counter) const;

  /// Returns false if no slot needs the pass. Otherwise chooses the slots and their watermarks.
  bool begin_pass(bool is_full, const WriteTracker& writes);
  /// Returns the number of the current pass.
  uint32_t pass() const { return pass_; }
  /// Returns the slots that the pass began with. Some may have left it: see in_pass().
  const std::vector<uint16_t>& pass_slots() const { return pass_slots_; }
  bool in_pass(uint16_t slot) const;
  /// Returns true, and takes all slots out of the pass, if a new pass is better than its rest: it
  /// has lost its slots, or more new slots wait than it has, or it is young and any new slot waits.
  /// Each pass lists all keys of the pool.
  bool abandon_pass();
  /// Records that the pass has skipped some work, so that another pass is needed.
  void note_partial() { is_partial_ = true; }
  void note_lacking(uint16_t slot, ReplicaMask replicas);
  /// Returns the number of the server's failed requests in a row.
  uint8_t note_failure(cluster::BackendSerial backend);
  void note_success(cluster::BackendSerial backend);
  void leave_out(cluster::BackendSerial backend) { failures_[backend] = limits::kScanFailures; }
  /// Returns true if the server is left out of the rest of the pass.
  bool has_failed(cluster::BackendSerial backend) const;
  /// Ends the scan of a slot. `scanned`: the replicas that have listed all their keys.
  void note_scanned(uint16_t slot, ReplicaMask scanned);
  void note_watermark_sent(uint16_t slot, const base::Version& watermark);
  void note_watermark_answer(uint16_t slot, cluster::BackendSerial backend, bool is_raised);
  void end_pass();

 private:
  bool is_urgent(uint16_t slot) const;
  /// Returns the replicas that must have every key before the slot has moved.
  ReplicaMask new_replicas_of(const ReplicaSet& set) const;

  const Context& context_;
  const Servers& servers_;
  const SlotOwnership& slots_;
  SweepSchedule& schedule_;

  std::vector<SlotSweep> records_;  // by slot
  std::vector<uint16_t> pass_slots_;
  std::map<cluster::BackendSerial, uint8_t> failures_;
  std::set<cluster::BackendSerial> awaited_;  // silent servers that need a pass
  uint32_t pass_ = 0;
  bool is_partial_ = false;
  bool is_restarting_ = false;   // the last pass has yielded to further slots
  base::Instant young_until_{};  // a restart does not move this time
};

}  // namespace quorate::quorum
