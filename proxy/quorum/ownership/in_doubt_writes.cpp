#include "proxy/quorum/ownership/in_doubt_writes.h"

#include <string>

#include "backends/redis/quorum/command_reply.h"
#include "backends/redis/quorum/request_tag.h"
#include "backends/redis/quorum/script_effects.h"
#include "backends/wire/resp_cursor.h"
#include "consensus/base/text.h"
#include "proxy/quorum/key_table.h"
#include "proxy/quorum/limits.h"
#include "proxy/quorum/mutation.h"
#include "proxy/quorum/reads/agreement.h"

namespace quorate::quorum {

namespace {

bool has_queued_publish(const redis::QuorumCommand& command) {
  if (command.kind() != redis::QuorumCommand::Kind::kTransaction) return false;
  for (size_t at = 0; at < command.arguments().count();) {
    const std::string_view head = command.arguments()[at];  // see acceptor::Delta::arguments
    if (head.empty() || head.front() == 'P') return true;
    at += size_t{1} + base::parse_integer<uint32_t>(head.substr(1)).value_or(0);
  }
  return false;
}

/// Returns the form in which a meta records the reply, or "" if it has none.
std::string recorded_form_of(std::string_view reply) {
  wire::RespElement element;
  const bool is_short = wire::RespCursor(reply).read(element) &&
                        std::string_view(":+$_-").contains(element.type) &&
                        element.text.size() <= acceptor::kMaxRecordedReply;
  return is_short ? element.type + std::string(element.text) : std::string();
}

bool has_tag(const Operation& operation) {
  return operation.caller.origin == Origin::kForwarded && operation.identity.request_id != 0;
}

bool knows_reply(const redis::Plan& plan) {
  return plan.kind == redis::Plan::Kind::kFull || plan.shape == redis::Plan::Shape::kFixed;
}

void make_group_record(Operation& group, const redis::BaseState* base) {
  std::string& record = group.record;
  redis::begin_group_tags(base != nullptr ? std::optional(base->value_version()) : std::nullopt,
                          record);
  if (has_tag(group))
    redis::append_group_tag(group.identity.request_id, 0, group.command.member_count(), record);
  uint32_t first = 0;
  for (Operation* member = group.members; member != nullptr; member = member->next) {
    const uint32_t count = member->as<Grouped>().commands;
    if (has_tag(*member) && count != 0)
      redis::append_group_tag(member->identity.request_id, first, count, record);
    first += count;
  }
  redis::end_group_tags(record);
  if (!knows_reply(group.plan)) return;
  wire::RespCursor replies(group.plan.reply);
  wire::RespElement reply;
  size_t bytes = 0;
  for (replies.read(reply); replies.read(reply);) {
    const std::string recorded = recorded_form_of(reply.text);
    bytes += recorded.size();
    redis::append_recorded_reply(bytes <= redis::kMaxRecordedReplies ? recorded : "", record);
  }
}

/// Returns the record that the query's write would have got alone, or "" if the group has not run
/// it. Notes if the group shows that the write was not applied before it either.
std::string look_into_group(Operation& query, const acceptor::Meta& meta) {
  redis::GroupRecord found = redis::find_in_group_record(meta.reply, query.identity.request_id);
  if (found.base &&
      (*found.base <= query.identity.after || mutated(Mutation::kUntaggedIsUnapplied)))
    query.attempt.without_write = std::max(query.attempt.without_write, meta.version);
  std::string record;
  if (!found.has_run) return record;
  if (!redis::effects_of(meta.reply).messages.empty()) return std::string(kNoReply);
  if (query.command.is_commit_group()) {
    redis::begin_group_tags(std::nullopt, record);
    redis::end_group_tags(record);
    return record.append(found.replies);
  }
  redis::append_request_tag(query.identity.request_id, record);
  return record.append(redis::take_recorded_reply(found.replies).value_or(""));
}

/// `changed` is the version that has last changed the value.
End verdict_at(const Operation& query, const base::Version& changed, bool is_blank) {
  const WriteIdentity& identity = query.identity;
  if (changed > identity.after) {
    if (changed == identity.version && !is_blank) return End::kApplied;
    const bool is_excluded = changed == query.attempt.without_write && !is_blank;
    if (!is_excluded && !mutated(Mutation::kOverwrittenIsUnapplied)) return End::kUnknown;
  }
  // While its term lasts, the write may still arrive.
  const bool is_fenced =
      query.attempt.term > identity.after.term || mutated(Mutation::kSettleUnderSameTerm);
  return is_fenced ? End::kNotApplied : End::kUnknown;
}

}  // namespace

bool can_be_settled(const Context& context, const redis::QuorumCommand& command) {
  return context.table().settles_writes() && context.faults().trusts_values() &&
         !command.changes_nothing() && !command.is_coordinated() && !has_queued_publish(command);
}

bool may_run_after(const WriteIdentity& identity, const base::Version& latest) {
  if (identity.request_id == 0 || identity.is_query) return true;
  const bool is_its_term = identity.after.term == latest.term ||
                           (!identity.after.is_zero() && mutated(Mutation::kForwardUnderAnyTerm));
  return is_its_term && identity.after.counter <= latest.counter;
}

void make_record(Operation& operation, const redis::BaseState* base) {
  operation.record.clear();
  if (operation.command.is_commit_group()) return make_group_record(operation, base);
  if (!has_tag(operation)) return;
  redis::append_request_tag(operation.identity.request_id, operation.record);
  if (knows_reply(operation.plan)) operation.record.append(recorded_form_of(operation.plan.reply));
}

void look_for_tag(Operation& query, const acceptor::Meta& meta) {
  WriteIdentity& identity = query.identity;
  std::string tag;
  redis::append_request_tag(identity.request_id, tag);
  if (mutated(Mutation::kSettleByAnyTag)) tag.resize(1);
  std::string record(meta.reply.starts_with(tag) ? meta.reply : std::string_view());
  if (redis::is_group_record(meta.reply)) record = look_into_group(query, meta);
  // An owner may have proposed the write's state again, under a higher version.
  if (identity.request_id == 0 || record.empty() || meta.version <= identity.after ||
      meta.version < identity.version) {
    return;
  }
  identity.version = meta.version;
  query.record = std::move(record);
}

End verdict_of(const Operation& query, uint8_t newest) {
  if (query.attempt.damage.torn != 0) return End::kUnknown;
  const Vote& vote = query.votes[newest];
  return verdict_at(query, value_version_of(query, newest, vote.effective_version()),
                    vote.is_blank);
}

bool recover_reply(Operation& operation, std::string_view record) {
  operation.reply.assign(operation.reply_if_applied);
  // Nobody knows whether the former owner has published a script's messages.
  if (operation.reply.empty() && record != kNoReply && redis::effects_of(record).messages.empty()) {
    acceptor::Answer answer;
    answer.kind = acceptor::AnswerKind::kDuplicate;
    answer.meta.reply = record;
    if (!redis::finish_write(operation.command, {}, answer, operation.reply)) return false;
  }
  return is_one_reply(operation.reply);
}

void FormerWrites::note_read(const Operation& operation, const acceptor::Meta& meta) {
  const base::Term term = operation.attempt.term;
  const bool is_wanted = operation.identity.is_query || redis::is_group_record(meta.reply);
  if ((writes_.empty() && !is_wanted) || meta.version.term >= term || meta.version.is_zero())
    return;
  if (context_.now() > needed_until_) writes_.clear();  // no sender waits any more
  auto known = writes_.find(operation.key->name);
  if (known == writes_.end()) {
    if (!is_wanted || writes_.size() >= limits::kFormerWrites ||
        operation.key->name.size() + meta.reply.size() > limits::kFormerWriteBytes) {
      return;
    }
    known = writes_.try_emplace(operation.key->name).first;
    needed_until_ = context_.now() + context_.options().request_timeout;
  }
  Write& write = known->second;
  if (write.read_under == term && write.version >= meta.version) return;
  write = {term, meta.version, std::string(meta.reply.substr(0, limits::kFormerWriteBytes))};
}

void FormerWrites::note_chosen(const Operation& operation, const base::Version& version) {
  if (writes_.empty()) return;
  const auto known = writes_.find(operation.key->name);
  if (known != writes_.end() && known->second.version == version) known->second.is_chosen = true;
}

End FormerWrites::verdict_of(Operation& query) const {
  const auto known = writes_.find(query.key->name);
  if (known == writes_.end()) return End::kUnknown;
  const Write& write = known->second;
  if (write.read_under != query.attempt.term ||
      (!write.is_chosen && !mutated(Mutation::kSettleByUnchosenRecord))) {
    return End::kUnknown;
  }
  query.attempt.without_write = {};
  look_for_tag(query, {.version = write.version, .reply = write.record});
  const auto mark = redis::mark_of(write.record);
  return verdict_at(query, mark ? mark->value : write.version, false);
}

}  // namespace quorate::quorum
