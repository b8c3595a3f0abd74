#include "consensus/raft/jumps.h"

namespace quorate::raft {

bool jumps_absurdly(const Message& message, Term term, Index last_index, bool knows_leader) {
  const auto* install = std::get_if<InstallSnapshot>(&message);
  if (install != nullptr && install->snapshot.index > last_index + kMaxCatchUp) return true;
  const bool may_catch_up = is_of_leader(message) && !knows_leader;
  return term_of(message) > term + (may_catch_up ? kMaxCatchUp : kMaxTermJump);
}

}  // namespace quorate::raft
