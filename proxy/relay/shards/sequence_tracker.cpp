#include "proxy/relay/shards/sequence_tracker.h"

#include <utility>

namespace quorate::relay {

void SequenceTracker::adopt(bool has_sequence, uint32_t view, uint32_t since) {
  // The first view opens the shard with the primary that has served so far.
  const bool opens = view_ == 0 && since <= 1;
  has_sequence_ = has_sequence;
  view_ = view;
  if (std::exchange(since_, since) == since || opens) return;
  written_before_ = written_;
  first_ = last_ = 0;  // no round releases the replies of the former primary
}

void SequenceTracker::on_number(Round round, std::optional<uint64_t> number) {
  numbered_ = round;
  number_ = number;
}

SequenceTracker::Next SequenceTracker::on_view(Round round, std::optional<uint32_t> view) {
  // Such a round releases nothing, so the AckTracker repeats it.
  if (!view || *view > view_) return Next::kNothing;
  if (first_ == 0 || round < first_) return Next::kNothing;
  if (has_sequence_ && numbered_ != round) return Next::kOneMoreRound;
  first_ = round < last_ ? round + 1 : 0;
  if (!has_sequence_) return Next::kNothing;
  if (!number_ && mutated(MarkerMutation::kFailedIncrementCounts)) return Next::kNothing;
  const bool is_known = number_ && *number_ >= cluster::kFirstSequence;
  // The plan's view is at least the primary's, which a script may have set back.
  written_ = std::max(written_, {view_, is_known ? *number_ : cluster::WritePosition::kAnywhere});
  return number_ ? Next::kNothing : Next::kDeleteKey;
}

}  // namespace quorate::relay
