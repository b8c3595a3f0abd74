// The messages between members: one small struct for each message, in a variant.
//
// The names follow the paper. Additional messages exist so that no field has two meanings:
//  - Heartbeat is not an empty AppendEntries. Its response promises nothing durable and does not
//    wait for the disk, so a slow disk costs neither leadership nor reads.
//  - The paper's AppendEntries response with success = false is AppendEntriesRefused if the logs
//    differ, and StaleTerm if the request's term is over.
//  - Pre-votes have their own messages, which change nothing at the receiver.
// `term` is always the sender's current term.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "consensus/raft/entry.h"

namespace quorate::raft {

/// Asks whether the receiver would vote for the sender (§9.6).
struct PreVote {
  Term term = 0;
  Term next_term = 0;  ///< the term that the sender would campaign in
  Index last_log_index = 0;
  Term last_log_term = 0;
};

struct PreVoteResponse {
  Term term = 0;
  Term next_term = 0;  ///< copied from the PreVote
  bool granted = false;
};

struct RequestVote {
  Term term = 0;
  Index last_log_index = 0;
  Term last_log_term = 0;
  bool leadership_transfer = false;  ///< the leader itself asked for this election (§4.2.3)
};

struct RequestVoteResponse {
  Term term = 0;
  bool granted = false;
};

struct AppendEntries {
  Term term = 0;
  Index prev_log_index = 0;
  Term prev_log_term = 0;
  Index leader_commit = 0;
  std::vector<EntryRef> entries;  ///< starting at prev_log_index + 1
};

/// The sender's log matches the leader's up to match_index, and is on disk up to there.
struct AppendEntriesResponse {
  Term term = 0;
  Index match_index = 0;
};

/// The sender's log lacks the entry that precedes the new entries (§3.5, the paper's fast back-up).
struct AppendEntriesRefused {
  Term term = 0;
  Index prev_log_index = 0;  ///< copied from the AppendEntries
  Index conflict_index = 0;  ///< the first index of conflict_term, or else the last index + 1
  Term conflict_term = 0;    ///< the term at prev_log_index; 0 if the log is shorter
};

struct Heartbeat {
  Term term = 0;
  Index commit_index = 0;  ///< at most the receiver's match index
  uint64_t round = 0;      ///< the response confirms the reads up to this round (§6.4)
};

struct HeartbeatResponse {
  Term term = 0;
  uint64_t round = 0;
};

/// One piece of a snapshot. Every piece repeats the head and the configuration (§5.1).
struct InstallSnapshot {
  Term term = 0;
  SnapshotHead snapshot;
  Configuration configuration;
  uint64_t offset = 0;
  std::string data;
};

struct InstallSnapshotResponse {
  Term term = 0;
  Index snapshot_index = 0;
  uint64_t next_offset = 0;  ///< the offset of the next piece to send
  bool installed = false;    ///< everything that the snapshot covers is on the sender's disk
};

/// Asks the receiver to campaign immediately, to transfer leadership (§3.10).
struct TimeoutNow {
  Term term = 0;
};

/// Asks the leader for the index that the sender must apply before it may read (§6.4).
struct ReadIndex {
  Term term = 0;
  uint64_t request = 0;
};

struct ReadIndexResponse {
  Term term = 0;
  uint64_t request = 0;
  std::optional<Index> index;  ///< nullopt if the read must be retried
};

/// The response to a request from an older term.
struct StaleTerm {
  Term term = 0;
};

/// The order of the alternatives is part of the encoding: add new alternatives at the end.
using Message = std::variant<PreVote, PreVoteResponse, RequestVote, RequestVoteResponse,
                             AppendEntries, AppendEntriesResponse, AppendEntriesRefused, Heartbeat,
                             HeartbeatResponse, InstallSnapshot, InstallSnapshotResponse,
                             TimeoutNow, ReadIndex, ReadIndexResponse, StaleTerm>;

struct Envelope {
  MemberId to{};
  Message message;
};

inline bool is_pre_vote(const Message& message) {
  return std::holds_alternative<PreVote>(message) ||
         std::holds_alternative<PreVoteResponse>(message);
}

/// Returns true for the requests that only a leader sends, and that make their receiver follow it.
inline bool is_of_leader(const Message& message) {
  return std::holds_alternative<AppendEntries>(message) ||
         std::holds_alternative<Heartbeat>(message) ||
         std::holds_alternative<InstallSnapshot>(message);
}

inline Term term_of(const Message& message) {
  return std::visit([](const auto& m) { return m.term; }, message);
}

}  // namespace quorate::raft
