// Bounds on how far one message may move a member's term or log index.
//
// Raft adopts every higher term, and terms never fall. Without a bound, one wrong message could use
// up all terms, and no leader could be elected again. With pre-votes a term grows only by real
// elections, so honest members stay far below these bounds.
#pragma once

#include <cstdint>

#include "consensus/raft/messages.h"

namespace quorate::raft {

inline constexpr Term kMaxTermJump = Term{1} << 24;
/// The bound for log indexes, and for a leader's term at a member that knows no leader. This bound
/// is larger so that a new member can join after many term jumps.
inline constexpr uint64_t kMaxCatchUp = uint64_t{1} << 40;

/// Returns true if a member at `term` and `last_index` must refuse the message.
bool jumps_absurdly(const Message& message, Term term, Index last_index, bool knows_leader);

}  // namespace quorate::raft
