// Sweeper: runs passes over the slots that this worker owns. After a pass, every replica that
// answers has the newest state of every key, and old tombstones are gone.
//
//   kDraining     earlier proposals end, so that all later versions are above the new GC watermark
//   kScanning     each server lists its keys; each key is checked and repaired (sweep_scanner.h)
//   kWatermarks   complete replicas get the watermark: up to it, blank means deleted (tombstones.h)
//   kDropping     these replicas drop the tombstones up to the watermark
//
// A server's scan covers all slots, so one pass serves any number of slots.
#pragma once

#include <cstdint>

#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/output.h"

namespace quorate::quorum {

class LargeValueCopier;
class CopyErrorTracker;
class Operations;
class SweepScanner;
class SlotOwnership;
class SweepState;
class SweepSchedule;
class Tombstones;

class Sweeper {
 public:
  Sweeper(const Context& context, Output& output, Counters& counters, const Operations& operations,
          SlotOwnership& slots, SweepSchedule& schedule, SweepState& sweep_state,
          CopyErrorTracker& copy_errors, SweepScanner& scanner, Tombstones& tombstones,
          const LargeValueCopier& copier);

  void on_time();
  /// Handles the answer to a kScan, kPurge, kWatermark or kDropTombstone. Ignores late answers.
  void on_answer(const AcceptorRequest& request, const acceptor::Answer* answer);
  SweepProgress progress() const;

 private:
  enum class Stage : uint8_t { kResting, kDraining, kScanning, kWatermarks, kDropping };

  void begin_pass();
  void drain();
  void scan();
  void raise_watermarks();
  void drop_tombstones();
  /// Asks the group to end the move of each slot whose new replicas have all keys.
  void report_moved_slots();

  const Context& context_;
  Output& output_;
  Counters& counters_;
  const Operations& operations_;
  SlotOwnership& slots_;
  SweepSchedule& schedule_;
  SweepState& sweep_state_;
  CopyErrorTracker& copy_errors_;
  SweepScanner& scanner_;
  Tombstones& tombstones_;
  const LargeValueCopier& copier_;

  Stage stage_ = Stage::kResting;
};

}  // namespace quorate::quorum
