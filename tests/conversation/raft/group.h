// Group: Raft members that a test drives step by step: each message, each write, each timeout. The
// group keeps a transcript. The state machine is the list of applied commands.
//
// The Raft core is real; disk and network are simulated from its Output. The core's invariants are
// checked after every event, and every message goes through the codec.
// every event the core's invariants are checked, and every message passes the codec.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "consensus/raft/raft.h"

namespace quorate::conversation {

using raft::Index;
using raft::MemberId;
using raft::Term;

class Group {
 public:
  raft::Options options;

  // ---- Members.

  void start_founder(MemberId id, const raft::Configuration& configuration);
  void start_empty(MemberId id);
  /// Starts a member whose log entries have these terms. Entry 1 is the configuration; the other
  /// entries are commands named after their term and index.
  void start_with_log(MemberId id, const raft::Configuration& configuration,
                      const std::vector<Term>& terms, Term current_term);
  /// Stops the member and drops all state that is not on its disk.
  void crash(MemberId id);
  void restart(MemberId id);

  // ---- Events.

  /// Advances the clock to the member's next deadline, and calls on_time on this member only.
  void time_out(MemberId id);
  /// Advances the clock without notifying any member.
  void pass(base::Duration duration) { now_ += duration; }
  /// Advances the clock for all members, and delivers messages at once.
  void run(base::Duration duration);
  void propose(MemberId id, const std::string& command);
  void change(MemberId id, const raft::Change& change);
  void transfer(MemberId id, MemberId target);
  void read(MemberId id);
  /// Takes a snapshot of the member's state machine.
  void snapshot(MemberId id);
  void connection_lost(MemberId id, MemberId other);

  // ---- Network and disk.

  /// Delivers the messages now in flight from one member to another.
  void deliver(MemberId from, MemberId to);
  /// Delivers all messages now in flight.
  void deliver();
  /// Delivers messages until no message is in flight.
  void settle();
  void drop(MemberId from, MemberId to);
  /// Duplicates the messages in flight from one member to another.
  void repeat(MemberId from, MemberId to);
  /// Reverses the order of the messages in flight from one member to another.
  void reverse(MemberId from, MemberId to);
  void drop();
  void cut(MemberId from, MemberId to) { cuts_.insert({from, to}); }
  void heal() { cuts_.clear(); }
  /// Writes stay unfinished until the disk is released.
  void hold_disk(MemberId id);
  void release_disk(MemberId id);

  // ---- Results.

  std::string take_transcript() { return std::exchange(transcript_, {}); }
  void line(const std::string& text) { transcript_ += text + "\n"; }
  void be_quiet(bool quiet) { quiet_ = quiet; }
  std::vector<MemberId> members() const;
  const raft::Raft& core(MemberId id) const { return *members_.at(id).core; }
  bool running(MemberId id) const { return members_.at(id).core != nullptr; }
  const std::vector<std::string>& state(MemberId id) const { return members_.at(id).applied; }

 private:
  struct Member {
    std::unique_ptr<raft::Raft> core;
    raft::Durable disk;
    std::deque<raft::Persist> unwritten;
    bool disk_held = false;
    std::vector<std::string> applied;  ///< commands
    Index applied_index = 0;
    uint64_t lives = 0;
  };

  void boot(MemberId id, raft::Durable disk);
  void after_event(MemberId id);
  void carry_out(MemberId id, Member& member, raft::Output output);
  void write(MemberId id, Member& member);
  void hand_over(MemberId from, MemberId to, const raft::Message& message);
  void note_changes(MemberId id, const raft::Status& before);

  base::Instant now_{};
  std::map<MemberId, Member> members_;
  std::map<MemberId, raft::Status> seen_;
  std::map<std::pair<MemberId, MemberId>, std::deque<raft::Message>> links_;
  std::set<std::pair<MemberId, MemberId>> cuts_;
  std::map<raft::ProposalId, std::string> proposals_;
  uint64_t reads_ = 0;
  bool quiet_ = false;
  std::string transcript_;
};

}  // namespace quorate::conversation
