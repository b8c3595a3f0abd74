// Slots: `hash modulo the sum of the weights`, as in twemproxy's modula. Each node has one slot
// per unit of weight; the nodes' ranges are adjacent and in node order.
//
// The class stores only the end of each range, because weights may be in the thousands. It is
// immutable once built.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "consensus/base/assert.h"

namespace quorate::ring {

class Slots {
 public:
  /// Adds a node behind the others. REQUIRES: weight > 0; the sum stays below 2^32.
  void add(uint32_t node, uint32_t weight) {
    ASSERT(weight > 0 && weight <= UINT32_MAX - count());
    ends_.push_back(count() + weight);
    nodes_.push_back(node);
  }

  bool empty() const { return ends_.empty(); }
  /// Returns the number of slots.
  uint32_t count() const { return empty() ? 0 : ends_.back(); }

  /// REQUIRES: !empty().
  uint32_t slot(uint64_t hash) const {
    const uint32_t slots = count();
    ASSERT(slots > 0);
    // A 32-bit division takes half the time, and all of twemproxy's hashes have 32 bits.
    if (hash <= UINT32_MAX) return static_cast<uint32_t>(hash) % slots;
    return static_cast<uint32_t>(hash % slots);
  }

  /// REQUIRES: slot < count().
  uint32_t owner(uint32_t slot) const {
    if (ends_.size() == count()) return nodes_[slot];  // all weights are 1
    return nodes_[static_cast<size_t>(std::ranges::upper_bound(ends_, slot) - ends_.begin())];
  }

 private:
  std::vector<uint32_t> ends_;  // one past each node's last slot
  std::vector<uint32_t> nodes_;
};

}  // namespace quorate::ring
