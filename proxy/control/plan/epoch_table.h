// EpochTable: the epoch of the cluster map at each recent index of the log. The leader knows which
// index each member has reached, and the table turns that index into an epoch. Pure.
//
// Invariant: the spans ascend and do not overlap. Several entries may reach this proxy as one map,
// so the epoch between two spans is not known.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

namespace quorate::control {

class EpochTable {
 public:
  static constexpr size_t kMaxSpans = 1024;

  /// A lower index, or another generation, empties the table.
  void on_map(uint32_t generation, uint64_t index, uint64_t epoch) {
    if (generation != generation_ || (!spans_.empty() && index < spans_.back().last))
      spans_.clear();
    generation_ = generation;
    if (spans_.empty() || spans_.back().epoch != epoch) spans_.push_back({index, index, epoch});
    spans_.back().last = index;
    if (spans_.size() > kMaxSpans) spans_.pop_front();
  }

  /// Returns nullopt if this proxy has not seen the map of that index.
  std::optional<uint64_t> epoch_at(uint64_t index) const {
    for (auto span = spans_.rbegin(); span != spans_.rend() && index <= span->last; ++span) {
      if (index >= span->first) return span->epoch;
    }
    return std::nullopt;
  }

 private:
  struct Span {
    uint64_t first = 0;
    uint64_t last = 0;
    uint64_t epoch = 0;
  };

  uint32_t generation_ = 0;
  std::deque<Span> spans_;
};

}  // namespace quorate::control
