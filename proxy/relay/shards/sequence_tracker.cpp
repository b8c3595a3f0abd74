#include "proxy/relay/shards/sequence_tracker.h"

#include <utility>

namespace quorate::relay {

void SequenceTracker::adopt(bool has_sequence, uint32_t view, uint32_t since) {
  has_sequence_ = has_sequence;
  view_ = view;
  if (std::exchange(since_, since) != since) written_before_ = written();
}

void SequenceTracker::on_number(Round round, std::optional<uint64_t> number) {
  numbered_ = round;
  number_ = number;
}

SequenceTracker::Next SequenceTracker::on_view(Round round, std::optional<uint32_t> view) {
  // Such a round releases nothing, so the AckTracker repeats it.
  if (!view || *view > view_) return Next::kNothing;
  if (first_ == 0 || round < first_) return Next::kNothing;
  if (has_sequence_ && numbered_ != round) return Next::kRepeat;
  first_ = round < last_ ? round + 1 : 0;
  if (!has_sequence_) return Next::kNothing;
  if (!number_ && mutated(MarkerMutation::kFailedIncrementCounts)) return Next::kNothing;
  const bool is_known = number_ && *number_ >= cluster::kFirstSequence;
  cluster::WritePosition& position = *view < since_ ? written_before_ : written_;
  position = std::max(position, {*view, is_known ? *number_ : cluster::WritePosition::kAnywhere});
  return number_ ? Next::kNothing : Next::kDeleteKey;
}

}  // namespace quorate::relay
