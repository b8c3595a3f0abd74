#include "proxy/quorum/group_commit.h"

#include <algorithm>

#include "backends/redis/quorum/commit_group.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/operations.h"
#include "proxy/quorum/ownership/owner_router.h"

namespace quorate::quorum {

namespace {

bool may_be_applied(const Operation& group) {
  if (group.command.changes_nothing()) return false;
  return group.is<Forwarded>() || group.identity.is_query || group.attempt.is_withdrawing_command ||
         (group.is<Proposing>() && group.proposal.purpose == Purpose::kClient &&
          !is_certainly_unapplied(group));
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
  return operations_.add_group(command_, *last);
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
  if (end == End::kNotApplied) return;
  for (Operation* member = group.members; member != nullptr; member = member->next) {
    if (member->caller.is_answered) continue;
    if (is_unavailable(
            group.reply)) {  // the time of the first member is over; the others have more
      member->reply = group.reply;
      return operations_.answer(*member, End::kFailed);
    }
    member->caller.travels_alone = true;  // a full server, for one, refuses only some commands
  }
}

void GroupCommit::answer_without_reply(Operation& member, std::string_view error) {
  if (member.command.changes_nothing())
    return operations_.fail(member, "TRYAGAIN the reply of the slot's owner is lost");
  if (error.empty()) return operations_.answer_unknown(member);
  member.reply = error;
  operations_.answer(member, End::kUnknown);
}

bool GroupCommit::on_deadline(Operation& member) {
  const Operation& group = *member.as<Grouped>().group;
  if (!may_be_applied(group)) return true;
  if (mutated(Mutation::kMemberFailsWhileGroupRuns)) {
    operations_.fail(member, "TRYAGAIN");
    return false;
  }
  answer_without_reply(member, {});
  for (const Operation* other = group.members; other != nullptr; other = other->next) {
    if (!other->caller.is_answered) return false;
  }
  return true;
}

}  // namespace quorate::quorum
