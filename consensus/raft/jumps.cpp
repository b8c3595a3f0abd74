#include "consensus/raft/jumps.h"

namespace quorate::raft {

bool jumps_absurdly(const Message& message, Term term, Index last_index, bool knows_leader) {
  const auto* install = std::get_if<InstallSnapshot>(&message);
  if (install != nullptr && install->snapshot.index > last_index + kMaxCatchUp) return true;
  const bool of_leader = install != nullptr || std::holds_alternative<Heartbeat>(message) ||
                         std::holds_alternative<AppendEntries>(message);
  return term_of(message) > term + (of_leader && !knows_leader ? kMaxCatchUp : kMaxTermJump);
}

}  // namespace quorate::raft
