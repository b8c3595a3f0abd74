// The roles of a member (§3.1), as types, so that a leader's state exists only while it leads.
//
//            election timeout            a majority would vote        a majority voted
//   Follower ───────────────► PreCandidate ───────────────► Candidate ───────────────► Leader
//      ▲                        │      ▲                      │    │                      │
//      │◄── a leader is found ──┘      └── no winner in time ─┘    │                      │
//      │◄── a leader is found, or a newer term ────────────────────┘                      │
//      └◄── a newer term, or no majority replies ─────────────────────────────────────────┘
//
// A learner, or a member that has left the configuration, is a Follower that never campaigns.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <variant>

#include "consensus/raft/progress.h"

namespace quorate::raft {

struct Follower {
  std::optional<MemberId> leader;
  Instant last_contact{};  ///< the time of the last message from `leader`
  Instant election_deadline{};
};

struct PreCandidate {
  std::map<MemberId, bool> votes;
  Instant election_deadline{};
};

struct Candidate {
  std::map<MemberId, bool> votes;
  Instant election_deadline{};
};

/// A read that waits for a majority to confirm that this leader still leads (§6.4).
struct UnconfirmedRead {
  MemberId from{};  ///< the requester, which may be the leader itself
  uint64_t request = 0;
  Index index = 0;  ///< the commit index when the read began
  /// The heartbeat round that confirms the read; 0 until the leader commits an entry of its term.
  uint64_t round = 0;
};

/// A leadership transfer in progress (§3.10). Proposals are refused meanwhile.
struct Transfer {
  MemberId target{};
  Instant deadline{};
  bool told = false;  ///< TimeoutNow has been sent
};

struct Leader {
  std::map<MemberId, Progress> progress;  ///< for every member that the leader replicates to
  Index term_start = 0;                   ///< the index of the leader's first entry, a Noop
  Instant heartbeat_deadline{};
  uint64_t round = 0;
  bool round_unsent = false;  ///< the heartbeats of `round` are still in the outbox
  std::deque<UnconfirmedRead> reads;
  std::optional<Transfer> transfer;
  size_t uncommitted_bytes = 0;
};

using Role = std::variant<Follower, PreCandidate, Candidate, Leader>;

}  // namespace quorate::raft
