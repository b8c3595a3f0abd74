// ClientRouting: finds out whether a client chooses its connections by the owners of the slots.
// Only such a client understands MOVED, and most do not say so on their data connections.
//
// An ordinary client soon sends a key that another proxy owns. A connection counts as routed if its
// first keys all belong to this proxy, and lie in too many ranges of slots to be a coincidence.
#pragma once

#include <bitset>
#include <cstdint>

#include "consensus/cluster/slot_targets.h"

namespace quorate::session {

class ClientRouting {
 public:
  /// Notes a key of this proxy, which owns this `share` of all slots.
  void on_own_slot(uint16_t slot, float share) {
    if (!is_routed() && !ranges_[slot / cluster::kSlotsInRange]) chance_ *= share;
    ranges_.set(slot / cluster::kSlotsInRange);
  }
  /// Notes a key of another proxy. Returns true if the connection counts as routed.
  bool on_other_slot() {
    is_ordinary_ = !is_routed();
    return !is_ordinary_;
  }
  /// Returns true if the connection will never count as routed.
  bool is_ordinary() const { return is_ordinary_; }

 private:
  static constexpr float kCoincidence = 1e-9F;

  bool is_routed() const { return !is_ordinary_ && chance_ < kCoincidence; }

  std::bitset<cluster::kSlots / cluster::kSlotsInRange> ranges_;  // those of on_own_slot()
  float chance_ = 1;  // that an ordinary client would have sent only keys of this proxy
  bool is_ordinary_ = false;
};

}  // namespace quorate::session
