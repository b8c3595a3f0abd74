// A commit group: commands of one key, its members, that share one proposal and one forward. It is
// a QuorumCommand whose arguments are the encoded members. Each member gets the reply that it would
// get alone, after the members before it. proxy/quorum/group_commit/group_commit.h forms the
// groups. Pure.
//
// The owner computes the result of a group itself if it would compute that of each member.
// Otherwise the servers run the members (scripts/run.lua).
//
// The members run until their replies fill QuorumCommand::reply_room(), and a server runs at most
// BaseState::group_members. So the reply of a group is
// an array for its first members, and the others have not run. Each element is a bulk string with
// the member's reply, or is empty if that reply is lost.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "backends/redis/quorum/quorum_command.h"
#include "backends/redis/quorum/write_plan.h"

namespace quorate::redis {

inline constexpr uint32_t kMaxGroupMembers = 256;
inline constexpr size_t kMaxGroupBytes = size_t{60} * 1024;

/// Returns false if the command must have a proposal of its own: a step, EXEC after WATCH, what
/// publishes, EVAL_RO, a script that has never ended, or a read whose reply differs between
/// replicas or would change in Lua.
bool may_join_group(const QuorumCommand& command);

/// Returns true if the reply is a map or a set, whose order Lua keeps only in RESP2.
bool has_order_to_keep(wire::RedisCommand id);
/// Works like reply_from(), for a member that is a command.
acceptor::ReplyFrom reply_in_group_from(wire::RedisCommand id);

/// Works like plan_write(), which has emptied `out`.
void plan_group(const QuorumCommand& group, const BaseState& base, std::string_view read_reply,
                int64_t now_ms, Plan& out);

/// A member among the arguments of acceptor::Body::kCommitGroup. The letters are those of run.lua.
struct PlannedMember {
  char letter = 0;
  std::span<const std::string_view> words;

  bool is_script() const { return letter == 'S'; }
};
/// Returns the first member, and removes it. REQUIRES: plan_group() has made `arguments`.
PlannedMember take_planned_member(std::span<const std::string_view>& arguments);

/// Appends the reply of a group to a string.
class GroupReply {
 public:
  explicit GroupReply(std::string& out) : out_(out), begin_(out.size()) {}

  uint32_t count() const { return count_; }
  /// Adds the next member's reply. Anything but exactly one RESP value counts as lost.
  void add(std::string_view reply);
  /// Returns false if no member has run. Otherwise completes the reply.
  bool end();

 private:
  std::string& out_;
  size_t begin_;
  uint32_t count_ = 0;
};

}  // namespace quorate::redis
