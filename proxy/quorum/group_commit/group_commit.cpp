#include "proxy/quorum/group_commit/group_commit.h"

#include "backends/redis/quorum/commit_group.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/owner_router.h"

namespace quorate::quorum {

namespace {

/// Returns the member whose deadline comes first, or nullptr if all are answered.
Operation* most_urgent_of(const Operation& group) {
  Operation* urgent = nullptr;
  for (Operation* member = group.members; member != nullptr; member = member->next) {
    if (member->caller.is_answered) continue;
    if (urgent == nullptr || member->caller.deadline < urgent->caller.deadline) urgent = member;
  }
  return urgent;
}

/// Returns true if the error is not about a command, so that each member alone would get it, too.
bool is_unavailable(std::string_view error) {
  return error.starts_with("-TRYAGAIN ") || error.starts_with("-CLUSTERDOWN ");
}

}  // namespace

Operation& GroupCommit::form(Operation& first) {
  if (first.next == nullptr || !context_.table().has_commit_groups() || !may_join(first))
    return first;
  command_.clear();
  Operation* last = nullptr;
  for (Operation* it = &first; it != nullptr; it = it->next) {
    if (it->is<Ready>() && it->caller.is_answered) continue;  // it has ended before its turn
    if (!may_join(*it) || !command_.add_to_group(it->command)) break;
    last = it;
  }
  if (last == nullptr || last == &first) return first;
  ++counters_.commit_groups;
  Operation& group = operations_.add_group(command_, *last);
  group.caller.deadline = most_urgent_of(group)->caller.deadline;
  return group;
}

bool GroupCommit::may_join(const Operation& operation) const {
  const Origin origin = operation.caller.origin;
  const bool may_run_with_others = origin == Origin::kClient || (origin == Origin::kForwarded &&
                                                                 router_.may_run_here(operation));
  return may_run_with_others && !operation.caller.travels_alone && !operation.identity.is_query &&
         !operations_.is_too_late(operation) && redis::may_join_group(operation.command);
}

void GroupCommit::on_answer(Operation& group, End end) {
  if (end == End::kSucceeded && group.reply.starts_with('*')) {
    pass_replies(group);
  } else {
    pass_failure(group, end);
  }
  operations_.release_members(group);
}

void GroupCommit::pass_replies(Operation& group) {
  wire::RespCursor replies(group.reply);
  wire::RespElement element;
  replies.read(element);
  for (Operation* member = group.members; member != nullptr; member = member->next) {
    if (replies.at_end() && !mutated(Mutation::kUnrunMemberSucceeds)) return;
    const std::string_view from = replies.rest();
    uint32_t count = 0;
    while (count < member->as<Grouped>().commands && replies.read(element)) ++count;
    if (member->caller.is_answered) continue;
    member->reply.clear();
    if (member->command.is_commit_group()) {
      wire::append_array(member->reply, count);
      member->reply.append(from, 0, from.size() - replies.rest().size());
    } else if (element.is_bulk()) {
      member->reply.append(element.text);
    }
    if (member->reply.empty()) {
      answer_without_reply(*member, {});
    } else {
      operations_.succeed(*member);
    }
  }
}

void GroupCommit::pass_failure(Operation& group, End end) {
  if (end == End::kUnknown && !mutated(Mutation::kMembersOfUnknownGroupRunAgain)) {
    // The reads after the last write run again. An earlier read would then pass that write.
    Operation* after_writes = group.members;
    for (Operation* member = group.members; member != nullptr; member = member->next) {
      if (!member->command.changes_nothing()) after_writes = member->next;
    }
    for (Operation* member = group.members; member != after_writes; member = member->next) {
      if (!member->caller.is_answered) answer_without_reply(*member, group.reply);
    }
    return;
  }
  Operation* urgent = most_urgent_of(group);
  if (end == End::kNotApplied || urgent == nullptr) return;
  if (is_unavailable(group.reply)) {  // the other members may have time for another attempt
    urgent->reply = group.reply;
    return operations_.answer(*urgent, End::kFailed);
  }
  // A full server, for one, refuses only some commands.
  for (Operation* member = group.members; member != nullptr; member = member->next)
    member->caller.travels_alone = true;
}

void GroupCommit::answer_without_reply(Operation& member, std::string_view error) {
  if (member.command.changes_nothing())
    return operations_.fail(member, "TRYAGAIN the reply of the slot's owner is lost");
  if (error.empty()) return operations_.answer_unknown(member);
  member.reply = error;
  operations_.answer(member, End::kUnknown);
}

bool GroupCommit::on_deadline(Operation& member) {
  Operation& group = *member.as<Grouped>().group;
  if (!may_be_applied(group)) return true;
  if (mutated(Mutation::kMemberFailsWhileGroupRuns)) {
    operations_.fail(member, "TRYAGAIN");
    return false;
  }
  answer_without_reply(member, {});
  const Operation* urgent = most_urgent_of(group);
  if (urgent != nullptr) group.caller.deadline = urgent->caller.deadline;
  return urgent == nullptr;
}

}  // namespace quorate::quorum
