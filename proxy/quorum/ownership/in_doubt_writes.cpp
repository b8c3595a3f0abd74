#include "proxy/quorum/ownership/in_doubt_writes.h"

#include <string>

#include "backends/redis/quorum/command_reply.h"
#include "backends/redis/quorum/request_tag.h"
#include "backends/redis/quorum/script_effects.h"
#include "backends/wire/resp_cursor.h"
#include "consensus/base/text.h"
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

}  // namespace

bool can_be_settled(const Context& context, const redis::QuorumCommand& command) {
  return context.table().settles_writes() && context.faults().trusts_values() &&
         !command.is_read() && !command.is_coordinated() && !has_queued_publish(command);
}

bool may_run_after(const WriteIdentity& identity, const base::Version& latest) {
  if (identity.request_id == 0 || identity.is_query) return true;
  const bool is_its_term = identity.after.term == latest.term ||
                           (!identity.after.is_zero() && mutated(Mutation::kForwardUnderAnyTerm));
  return is_its_term && identity.after.counter <= latest.counter;
}

void make_record(Operation& operation) {
  operation.record.clear();
  if (operation.caller.origin != Origin::kForwarded || operation.identity.request_id == 0) return;
  redis::append_request_tag(operation.identity.request_id, operation.record);
  const redis::Plan& plan = operation.plan;
  if (plan.kind != redis::Plan::Kind::kFull && plan.shape != redis::Plan::Shape::kFixed) return;
  wire::RespCursor cursor(plan.reply);
  wire::RespElement reply;
  if (cursor.read(reply) && std::string_view(":+$_").find(reply.type) != std::string_view::npos &&
      reply.text.size() <= acceptor::kMaxRecordedReply) {
    operation.record.append(1, reply.type).append(reply.text);
  }
}

void look_for_tag(Operation& query, const acceptor::Meta& meta) {
  WriteIdentity& identity = query.identity;
  std::string tag;
  redis::append_request_tag(identity.request_id, tag);
  if (mutated(Mutation::kSettleByAnyTag)) tag.resize(1);
  // An owner may have proposed the write's state again, under a higher version.
  if (identity.request_id == 0 || !meta.reply.starts_with(tag) || meta.version <= identity.after ||
      meta.version < identity.version) {
    return;
  }
  identity.version = meta.version;
  query.record.assign(meta.reply);
}

End verdict_of(const Operation& query, uint8_t newest) {
  if (query.attempt.damage.torn != 0) return End::kUnknown;
  const WriteIdentity& identity = query.identity;
  const Vote& vote = query.votes[newest];
  const base::Version changed = value_version_of(query, newest, vote.effective_version());
  if (changed > identity.after) {
    if (changed == identity.version && !vote.is_blank) return End::kApplied;
    if (!mutated(Mutation::kOverwrittenIsUnapplied)) return End::kUnknown;
  }
  // While its term lasts, the write may still arrive.
  const bool is_fenced =
      query.attempt.term > identity.after.term || mutated(Mutation::kSettleUnderSameTerm);
  return is_fenced ? End::kNotApplied : End::kUnknown;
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

}  // namespace quorate::quorum
