// Progress: a leader's replication state for one other member.
//
//            AppendEntriesResponse                     log no longer reaches back to `next`
//   Probe ───────────────────────────► Replicate   Probe ─────────────────────────────────► Install
//     ▲   AppendEntriesRefused, or no      │                                                   │
//     └─────── answer for too long ────────┘        Replicate ◄──── installed ────────────────┘
//
// Probe sends one message at a time, to find the index at which the logs match. Replicate keeps a
// bounded pipeline of messages (§10.2.2). Install sends a snapshot, one piece at a time (§5.1).
// Invariants: match < next; the entries between them are sent but not acknowledged.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <variant>

#include "consensus/base/time.h"
#include "consensus/raft/entry.h"
#include "consensus/raft/ids.h"

namespace quorate::raft {

using base::Duration;
using base::Instant;

struct Probe {
  std::optional<Instant> sent;  ///< nullopt if no message is in flight
};

struct InFlight {
  Index last = 0;  ///< the last entry of the message
  Instant sent{};
};

struct Replicate {
  std::deque<InFlight> in_flight;
};

struct Install {
  SnapshotRef snapshot;
  uint64_t offset = 0;  ///< the offset of the current piece
  std::optional<Instant> sent;
};

struct Progress {
  Index match = 0;         ///< the member's log on disk equals the leader's up to here
  Index next = 1;          ///< the next entry to send
  Index told_commit = 0;   ///< the highest commit index sent
  Instant last_contact{};  ///< the time of the member's last response
  uint64_t round = 0;      ///< the highest heartbeat round that the member answered
  std::variant<Probe, Replicate, Install> state;
  /// A removed member receives the log until this time, so that it learns of its removal.
  std::optional<Instant> farewell_until;

  // A member catches up in rounds (§4.2.1). Each round replicates the entries that existed at its
  // start. The member has caught up when a round takes less than an election timeout.
  Index catch_up_target = 0;
  Instant catch_up_began{};
  bool caught_up = false;
};

/// Returns the time at which an unanswered message counts as lost, or kNever if none is in flight.
Instant resend_at(const Progress& progress, Duration resend_timeout);

/// Treats all unanswered messages as lost.
void stop_waiting(Progress& progress);

/// Records that the member has persisted the log up to `match`. Returns true if the index grew.
bool advance(Progress& progress, Index match);

/// Ends a catch-up round that `match` has completed, and begins the next one.
void count_catch_up(Progress& progress, Index last_index, Instant now, Duration election_timeout);

/// Returns true if the member has caught up and has not fallen behind since.
bool keeps_up(const Progress& progress, Instant now, Duration election_timeout);

}  // namespace quorate::raft
