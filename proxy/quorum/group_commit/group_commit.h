// GroupCommit: lets the commands that wait for one key share one forward and one proposal
// (backends/redis/quorum/commit_group.h).
//
//   queue   a b c d e   ── form ──►   G(a b c) d e   ── on_answer ──►   G c d e    if c has not run
//
// The operation of a group takes the place of its members, and is routed, executed and settled like
// a client's write. A member that has certainly not run returns to the queue, in its order. Each
// member keeps its own deadline.
#pragma once

#include <string_view>

#include "backends/redis/quorum/quorum_command.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"

namespace quorate::quorum {

struct GroupCommitDependencies {
  const Context& context_;
  Counters& counters_;
  Operations& operations_;
  const OwnerRouter& router_;
};

class GroupCommit : GroupCommitDependencies {
 public:
  explicit GroupCommit(const GroupCommitDependencies& dependencies)
      : GroupCommitDependencies(dependencies) {}

  /// Returns a new group that has taken the place of `first` and of operations behind it, or else
  /// `first`. REQUIRES: `first` is first in its queue, and is about to start.
  Operation& form(Operation& first);
  /// Passes the group's outcome, with Operation::reply, to its members.
  void on_answer(Operation& group, End end);
  /// Returns true if the member's group must stop waiting, too. Otherwise answers the member.
  bool on_deadline(Operation& member);

 private:
  bool may_join(const Operation& operation) const;
  void pass_replies(Operation& group);
  void pass_failure(Operation& group, End end);
  void answer_without_reply(Operation& member, std::string_view error);

  redis::QuorumCommand command_;  // a reused buffer
};

}  // namespace quorate::quorum
