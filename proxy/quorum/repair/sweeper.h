// Sweeper: runs passes over the slots that this worker owns. After a pass, every replica that
// answers has the newest state of every key, and the garbage collector (gc/) knows the expiring
// keys and the tombstones.
//
//   kScanning     each server lists its keys; each key is checked and repaired (sweep_scanner.h)
//   kWatermarks   the complete replicas of moving slots get a watermark, which ends the move
//
// A server's scan covers all slots, so one pass serves any number of slots.
#pragma once

#include <cstdint>

#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"

namespace quorate::quorum {

struct SweeperDependencies {
  const Context& context_;
  Output& output_;
  Counters& counters_;
  const WriteTracker& writes_;
  SlotOwnership& slots_;
  SweepSchedule& schedule_;
  SweepState& sweep_state_;
  CopyErrorTracker& copy_errors_;
  SweepScanner& scanner_;
  BulkChecker& bulk_;
  AcceptorRequests& requests_;
  const LargeValueCopier& copier_;
  SlotRewriter& rewriter_;
  UnconfirmedTerms& terms_;
};

class Sweeper : SweeperDependencies {
 public:
  explicit Sweeper(const SweeperDependencies& dependencies) : SweeperDependencies(dependencies) {}

  void on_time();
  /// Handles the answer to a kScan, kBulk, kPurge or kWatermark. A pass awaits all its answers.
  void on_answer(const AcceptorRequest& request, const acceptor::Answer* answer);
  SweepProgress progress() const;

 private:
  enum class Stage : uint8_t { kResting, kScanning, kWatermarks };

  void begin_pass();
  void scan();
  void raise_watermarks();
  void raise_watermark(uint16_t slot);
  /// Asks the group to end the move of each slot whose new replicas have all keys, and to
  /// raise the watermarks of the rewritten slots.
  void report_to_group();

  Stage stage_ = Stage::kResting;
  size_t next_slot_ = 0;     // kWatermarks: an index into the slots of the pass
  uint32_t watermarks_ = 0;  // in flight
};

}  // namespace quorate::quorum
