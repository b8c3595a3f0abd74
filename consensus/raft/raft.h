// Raft: the consensus core of one member. Events and time in, output out.
//
// The core has no callbacks. Every effect is a value in an Output, so there is no re-entry and
// nothing to mock, and a run can be replayed from its events. The caller owns the sockets, the disk
// and the clock, and runs this loop:
//
//        event ──► on_…(…, now) ──► take_output() ──► begin persist, send, apply, answer
//                                       ▲                 │
//     next_deadline() ──► on_time       └── on_persisted ─┘ when the disk has it, in any later turn
//
// The core does not wait for the disk: a leader sends entries while it writes them (§10.2.1).
// Everything that promises durability (a vote, a response to AppendEntries, counting the member's
// own vote or its own copy of an entry) is held back until on_persisted covers it.
// Departures from the dissertation: heartbeats are separate messages (messages.h); a member applies
// committed entries even before they are on its own disk; followers receive the commit index
// immediately, not with the next entry; a removed leader transfers leadership (§4.2.2).
//
// A follower does not forward proposals, but refuses them with the leader's id. The caller decides
// whether and where to retry; forwarding here would add another timeout and another unknown
// outcome. Commands, addresses and snapshots are opaque to the core. The class is not thread-safe.
//
// The methods are in election.cpp, replication.cpp, installation.cpp (snapshots), membership.cpp,
// reads.cpp, proposals.cpp, invariants.cpp, and raft.cpp (events and output).
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <variant>

#include "consensus/base/random.h"
#include "consensus/base/result.h"
#include "consensus/raft/log.h"
#include "consensus/raft/options.h"
#include "consensus/raft/output.h"
#include "consensus/raft/roles.h"

namespace quorate::raft {

class Raft {
 public:
  /// `seed` must differ at each start of a member. REQUIRES: storage has validated `durable`: its
  /// terms never decrease and do not exceed the hard state's term.
  Raft(MemberId self, const Options& options, const Durable& durable, uint64_t seed, Instant now);

  // ---- Events. `now` never goes back.

  /// REQUIRES: `message` has passed decode_message or was made by another Raft.
  void on_message(MemberId from, Message message, Instant now);
  void on_time(Instant now);
  /// Multiplies the times after which this member campaigns, or steps down as the leader.
  void set_multiplier(uint32_t multiplier) { multiplier_ = multiplier; }
  /// Reports that every order up to `sequence` is on disk. If the disk fails, the member must stop.
  void on_persisted(uint64_t sequence, Instant now);
  /// Saves a snapshot and compacts the log. `state` is the state after applying entry `index`.
  void on_snapshot_taken(Index index, std::string state);
  /// Reports that messages to `member` were lost, so that a leader resends them without a timeout.
  void on_connection_lost(MemberId member);

  // ---- Requests. Each request ends once: with a refusal, or in an output.

  /// Returns the index of the new entry, which is not committed yet.
  base::Result<Index, Refusal> propose(ProposalId id, std::string command, Instant now);
  /// Returns the index of the new entry. The proposal ends as committed when that entry commits;
  /// the current leader or a later leader then leaves the joint configuration automatically.
  base::Result<Index, Refusal> change_membership(ProposalId id, const Change& change, Instant now);
  /// Returns the term in which the transfer started. The transfer is complete when a new term
  /// begins, and is abandoned after an election timeout.
  base::Result<Term, Refusal> transfer_leadership(MemberId target, Instant now);
  void read(ReadId id, Instant now);

  // ---- Output and state.

  Output take_output();
  /// Returns the time at which on_time must be called next, or kNever.
  Instant next_deadline() const;

  Status status() const;
  const Configuration& configuration() const { return log_.configuration(); }
  const Log& log() const { return log_; }
  const HardState& hard_state() const { return hard_state_; }
  const SnapshotRef& snapshot() const { return snapshot_; }
  /// Returns true if the latest configuration is committed and excludes this member.
  bool removed() const;

  /// ASSERTs everything that must hold between two events.
  void check_invariants() const;

 private:
  struct Write {  ///< an order that the disk has not confirmed
    uint64_t sequence = 0;
    Index last_index = 0;  ///< after this write, the log is on disk up to here
    SnapshotRef snapshot;
  };
  struct Held {  ///< a message that waits for the disk
    uint64_t sequence = 0;
    Envelope envelope;
  };
  struct Proposal {
    ProposalId id{};
    Term term = 0;
    Instant deadline{};
  };
  struct LocalRead {
    ReadId id{};
    Instant deadline{};
    std::optional<Index> index;  ///< set once confirmed; the read ends when this is applied
  };
  struct Incoming {  ///< a snapshot that is being received
    SnapshotHead head;
    std::string state;
  };

  // raft.cpp
  void advance_clock(Instant now);
  bool admit(MemberId from, const Message& message);
  void send(MemberId to, Message message) { outbox_.push_back({to, std::move(message)}); }
  void send_when_persisted(MemberId to, Message message);
  void release_held();
  bool has_unsaved() const;
  std::optional<Persist> take_persist();
  void hand_out_committed(Output& output);
  void append(EntryRef entry);
  void truncate_from(Index index);
  Leader* leader() { return std::get_if<Leader>(&role_); }
  const Leader* leader() const { return std::get_if<Leader>(&role_); }
  std::optional<MemberId> known_leader() const;

  // election.cpp
  void handle(MemberId from, const PreVote& message);
  void handle(MemberId from, const PreVoteResponse& message);
  void handle(MemberId from, const RequestVote& message);
  void handle(MemberId from, const RequestVoteResponse& message);
  void handle(MemberId from, const TimeoutNow& message);
  void handle(MemberId, const StaleTerm&) {}  // admit() has already adopted the term
  void on_election_deadline();
  void ask_for_pre_votes();
  void campaign(bool leadership_transfer);
  void count_vote(MemberId voter, bool granted);
  void become_leader();
  void become_follower(Term term, std::optional<MemberId> leader);
  bool follow(MemberId from);
  bool hears_leader() const;
  bool may_campaign() const;
  bool log_is_up_to_date(Index last_log_index, Term last_log_term) const;
  Instant election_deadline() const;
  Instant draw_election_deadline();

  // replication.cpp
  void handle(MemberId from, const AppendEntries& message);
  void handle(MemberId from, const AppendEntriesResponse& message);
  void handle(MemberId from, const AppendEntriesRefused& message);
  void handle(MemberId from, const Heartbeat& message);
  void handle(MemberId from, const HeartbeatResponse& message);
  void refuse_append(MemberId from, Index prev_log_index);
  void on_leader_time();
  void send_heartbeat(MemberId to, Progress& progress);
  void open_round();
  void replicate();
  void send_pending(MemberId to, Progress& progress);
  bool send_entries(MemberId to, Progress& progress);
  void commit_what_a_majority_has();
  void advance_commit(Index index);
  Progress* contact(MemberId from);
  bool hears_majority() const;

  // installation.cpp
  void handle(MemberId from, const InstallSnapshot& message);
  void handle(MemberId from, const InstallSnapshotResponse& message);
  bool receive_piece(const InstallSnapshot& message);
  void install(SnapshotRef snapshot);
  void send_piece(MemberId to, Progress& progress, Install& install);
  void compact(const Snapshot& snapshot);

  // membership.cpp
  std::optional<Refusal> refuse_request() const;
  std::optional<Refusal> refuse_change() const;
  Index append_configuration(Configuration configuration);
  void follow_configuration();
  void after_commit(bool configured);
  void promote_joining();
  void hand_over(Transfer& transfer);
  void leave();

  // reads.cpp
  void handle(MemberId from, const ReadIndex& message);
  void handle(MemberId from, const ReadIndexResponse& message);
  void take_read(MemberId from, uint64_t request);
  void start_reads();
  void confirm_reads();
  void answer_read(MemberId from, uint64_t request, std::optional<Index> index);
  void fail_reads(Leader& leader);
  void fail_unconfirmed_reads();
  void expire_reads();
  void release_reads(Output& output);

  // proposals.cpp
  Index append_own(EntryData data);
  void expect(ProposalId id, Index index);
  void end_proposals_at(const Entry& applied);
  void end_proposals_through(Index index, ProposalOutcome outcome);
  void expire_proposals();
  void end(ProposalId id, ProposalOutcome outcome) { ended_.push_back({id, outcome}); }

  MemberId self_;
  Options options_;
  uint32_t multiplier_ = 1;
  base::Random random_;
  Instant now_;

  HardState hard_state_;
  Log log_;
  SnapshotRef snapshot_;  ///< the latest snapshot, sent to members that lag too far
  Index commit_index_ = 0;
  Index applied_index_ = 0;
  Role role_;

  // State that waits for the disk.
  bool hard_state_unsaved_ = false;
  Index unsaved_from_ = 1;  ///< the first entry that no write order includes yet
  SnapshotRef unsaved_snapshot_;
  bool unsaved_snapshot_replaces_log_ = false;
  uint64_t ordered_ = 0;    ///< sequence of the last order
  uint64_t confirmed_ = 0;  ///< sequence of the last order that is on disk
  std::deque<Write> writes_;
  Index persisted_index_ = 0;  ///< this log is on disk up to here
  std::deque<Held> held_;

  // The contents of the next output.
  std::vector<Envelope> outbox_;
  std::vector<ProposalEnd> ended_;
  std::vector<ReadEnd> ended_reads_;
  SnapshotRef restore_;

  // Unfinished requests and transfers.
  std::multimap<Index, Proposal> proposals_;
  Instant proposals_deadline_ = base::kNever;  ///< no proposal expires before this time
  std::map<uint64_t, LocalRead> reads_;        ///< by request number
  uint64_t next_request_;
  std::optional<Incoming> incoming_;
};

}  // namespace quorate::raft
