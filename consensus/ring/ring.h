// Ring: points on a circle of 2^64 places, and a lookup of the first point at or after a place.
//
// The top bits of a place select a bucket, with two to four buckets per point. A bucket stores the
// first point at or after its start. So a lookup is one index access and a scan of about one point,
// whereas a binary search would mispredict log2(n) branches.
//
// A Ring is immutable and knows no names, weights or hashes: Placement chooses the points.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "consensus/base/assert.h"

namespace quorate::ring {

struct RingPoint {
  uint64_t token;
  uint32_t node;  ///< the caller's index of the node that owns the places up to `token`
};

class Ring {
 public:
  static constexpr size_t kMaxPoints = size_t{1} << 24;

  Ring() = default;
  /// REQUIRES: at most kMaxPoints, sorted by token. The first point wins a tie.
  explicit Ring(std::span<const RingPoint> points);

  bool empty() const { return tokens_.empty(); }
  /// Returns the number of points.
  size_t size() const { return empty() ? 0 : tokens_.size() - 1; }

  /// REQUIRES: index < size().
  uint64_t token(size_t index) const { return tokens_[index]; }
  uint32_t node(size_t index) const { return nodes_[index]; }

  /// Returns the first point at or after `position`, wrapping around. REQUIRES: !empty().
  size_t successor(uint64_t position) const {
    const size_t index = scan(position);
    return index == size() ? 0 : index;
  }

  /// Returns node(successor(position)), without a branch for wrapping. REQUIRES: !empty().
  uint32_t owner(uint64_t position) const { return nodes_[scan(position)]; }

 private:
  size_t scan(uint64_t position) const {
    ASSERT(!empty());
    size_t index = first_in_bucket_[position >> shift_];
    while (tokens_[index] < position) ++index;
    return index;
  }

  // Both vectors end with a sentinel that repeats the first point's node. The sentinel has the
  // largest possible token, so a scan needs no bounds check.
  std::vector<uint64_t> tokens_;
  std::vector<uint32_t> nodes_;
  std::vector<uint32_t> first_in_bucket_;
  int shift_ = 0;
};

}  // namespace quorate::ring
