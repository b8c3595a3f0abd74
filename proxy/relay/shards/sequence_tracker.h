// SequenceTracker: decides which ack rounds of one worker raise the shard's sequence number
// (consensus/cluster/data_mark.h), and remembers the position of the last acknowledged write.
//
//   commands | INCR ~q:seq | PUBLISH channel n | GET ~q:view  -->  primary
//
// The tracker does no I/O. ShardAcks and the simulator use it beside an AckTracker.
//
// Invariant: the reply to a write leaves only after the primary has answered a later INCR. An error
// is an answer, too. The position of the write within its view is then unknown.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "consensus/cluster/data_mark.h"
#include "proxy/relay/shards/mutation.h"

namespace quorate::relay {

class SequenceTracker {
 public:
  using Round = uint64_t;  ///< see AckTracker

  /// Applies a new plan. The arguments are those of ShardPlan.
  void adopt(bool has_sequence, uint32_t view, uint32_t since);

  /// Records that the reply to a write waits for `round`.
  void on_write(Round round) {
    first_ = first_ == 0 ? round : std::min(first_, round);
    last_ = std::max(last_, round);
  }
  /// Returns true if the next round needs INCR. `follows_write` is true if a write is in front of
  /// it on its connection.
  bool needs_increment(bool follows_write) const {
    return has_sequence_ && (follows_write || first_ != 0);
  }
  /// Takes the primary's answer to the INCR of a round; nullopt for an error.
  void on_number(Round round, std::optional<uint64_t> number);

  enum class Next : uint8_t {
    kNothing,
    kOneMoreRound,  ///< a write has waited for a round without INCR, and needs another one
    kDeleteKey,     ///< INCR has failed, so the key would make an older copy look equal
  };
  /// Takes the primary's answer to the GET of a round. `view` is empty if it has shown none.
  [[nodiscard]] Next on_view(Round round, std::optional<uint32_t> view);

  /// Returns the last round up to `released` whose replies may leave.
  Round limit(Round released) const {
    const bool holds = has_sequence_ && first_ != 0 && !mutated(MarkerMutation::kReplyBeforeNumber);
    return holds ? std::min(released, first_ - 1) : released;
  }

  /// No acknowledged write of this worker lies behind this position.
  cluster::WritePosition written() const { return std::max(written_, written_before_); }
  /// The same for the primary terms before the present one.
  cluster::WritePosition written_before() const { return written_before_; }

 private:
  bool has_sequence_ = false;
  uint32_t view_ = 0;
  uint32_t since_ = 0;
  // The first and the last round of the writes that no number follows yet, or 0.
  Round first_ = 0;
  Round last_ = 0;
  Round numbered_ = 0;  // the round that `number_` belongs to
  std::optional<uint64_t> number_;
  cluster::WritePosition written_;
  cluster::WritePosition written_before_;
};

}  // namespace quorate::relay
