// OwnershipCheck: the schedule by which an owner compares its slots with the servers' fences and
// with the group's record, so that both agree again even if no client writes. Pure; sends nothing
// itself.
//
//   rounds         visit every slot, a few at a time. The first round follows a change of owners or
//                  sessions closely; then the pause doubles.
//   unheld slots   are recorded for this worker, which does not hold them. Such a slot waits for
//                  kGrace, so that the group can record an emergency takeover.
//
// Used by SlotOwnership.
#pragma once

#include <bitset>
#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>

#include "consensus/base/time.h"
#include "consensus/cluster/replica_table.h"

namespace quorate::quorum {

class OwnershipCheck {
 public:
  static constexpr base::Duration kFirstPause = std::chrono::seconds(2);
  static constexpr base::Duration kLongestPause = std::chrono::seconds(30);
  static constexpr base::Duration kGrace = std::chrono::seconds(3);
  /// A round checks kSlotsAtOnce owned slots, then rests for kRest.
  static constexpr uint32_t kSlotsAtOnce = 16;
  static constexpr base::Duration kRest = std::chrono::milliseconds(5);

  /// Makes the next round begin within kFirstPause from now, or from the end of a running round.
  void hurry(base::Instant now);
  /// Returns the next slot of the round, or nothing if no round is due or the round rests.
  std::optional<uint16_t> next_slot(base::Instant now);
  /// Interrupts the round under way for kRest.
  void rest(base::Instant now);

  /// Does nothing if the slot is waiting already.
  void add_unheld(uint16_t slot, base::Instant now);
  /// Returns a slot that has waited for kGrace, and forgets it.
  std::optional<uint16_t> next_unheld(base::Instant now);

  base::Instant next_deadline() const;

 private:
  struct UnheldSlot {
    base::Instant due{};
    uint16_t slot = 0;
  };

  base::Instant round_at_ = base::kNever;
  base::Duration pause_ = kFirstPause;  // after the next round
  uint16_t slot_ = 0;
  std::deque<UnheldSlot> unheld_slots_;  // at most one entry per slot
  std::bitset<cluster::kSlots> is_waiting_;
};

}  // namespace quorate::quorum
