// All limits and timeouts of a member. Every member of a group uses the same values.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "consensus/base/time.h"
#include "consensus/raft/ids.h"

namespace quorate::raft {

struct Options {
  base::Duration heartbeat_interval = std::chrono::milliseconds(40);
  /// A member without a leader campaigns after a random wait of one to two times this timeout. For
  /// this long after a message from its leader, a member also refuses to vote.
  base::Duration election_timeout = std::chrono::milliseconds(200);
  /// Unacknowledged entries and snapshot pieces are sent again after this time.
  base::Duration resend_timeout = std::chrono::milliseconds(200);
  /// A proposal with no known outcome after this time ends as unknown.
  base::Duration proposal_timeout = std::chrono::seconds(5);
  /// A read that is not confirmed within this time fails.
  base::Duration read_timeout = std::chrono::seconds(1);

  size_t max_command_bytes = size_t{1} << 20;
  size_t max_message_bytes = size_t{64} << 10;  ///< bytes of entries; a single entry may be larger
  size_t max_in_flight = 64;                    ///< unanswered AppendEntries to one member
  size_t max_uncommitted_bytes = size_t{16} << 20;
  size_t max_pending_reads = 4096;           ///< applies separately to local and remote reads
  size_t max_apply_bytes = size_t{1} << 20;  ///< entries per output; one entry always fits
  size_t snapshot_piece_bytes = size_t{64} << 10;
  uint64_t max_snapshot_bytes = uint64_t{256} << 20;
  /// Entries kept in memory before a snapshot's index, so that a small lag needs no snapshot.
  Index trailing_entries = 1024;
};

}  // namespace quorate::raft
