#include "proxy/quorum/transactions/step_plan.h"

#include <cstdint>

#include "backends/redis/quorum/command_reply.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/quorum/mutation.h"

namespace quorate::quorum {

namespace {

using redis::BaseState;
using redis::Plan;
using redis::acceptor::Form;
using redis::acceptor::Type;

constexpr std::string_view kDone = "+OK\r\n";
constexpr std::string_view kNil = "_\r\n";

/// Plans a new version that keeps the value.
void plan_mark(const BaseState& base, const redis::TransactionId& holder, Plan& out) {
  out.kind = Plan::Kind::kDelta;
  out.body = redis::acceptor::Body::kNothing;
  out.shape = Plan::Shape::kFixed;
  out.expires_at_ms = base.expires_at_ms;
  out.mark = to_text(redis::Mark{holder, base.value_version()});
}

void plan_state(Type type, int64_t expires_at_ms, std::string_view value, Plan& out) {
  out.kind = Plan::Kind::kFull;
  out.type = type;
  out.form = type == Type::kNone     ? Form::kDeleted
             : type == Type::kString ? Form::kString
                                     : Form::kDump;
  out.expires_at_ms = expires_at_ms;
  out.payload = value;
  out.reply = kDone;
}

void plan_lock(const redis::QuorumCommand& command, const BaseState& base, Plan& out) {
  const auto watched = command.watched();
  if (watched && base.has_changed_since(*watched)) {
    out.reply = kNil;
    return;
  }
  plan_mark(base, command.step().transaction, out);
  redis::append_state({base.value_version(), base.type, base.expires_at_ms, {}}, out.reply);
}

void plan_end_of_lock(const redis::QuorumCommand& command, const BaseState& base, Plan& out) {
  const redis::Step& step = command.step();
  const redis::TransactionId* holder = base.holder();
  if (holder == nullptr || (*holder != step.transaction && !mutated(Mutation::kEndAnyLock))) {
    out.reply = kNil;
  } else if (step.kind == redis::Step::Kind::kConfirm) {
    redis::plan_write(command, base, {}, static_cast<int64_t>(step.time_us / 1000), out);
  } else if (step.kind == redis::Step::Kind::kReplace) {
    plan_state(Type{command.arguments()[1].front()},
               base::parse_integer<int64_t>(command.arguments()[2]).value_or(0),
               command.arguments()[3], out);
  } else {
    plan_mark(base, {}, out);
    out.reply = kDone;
  }
}

/// The record key always gets a new version, with or without a record. A minority may hold a newer
/// commit of an earlier term, which a later owner would adopt unless a higher version is chosen.
void plan_recover(const redis::QuorumCommand& command, const BaseState& base,
                  std::string_view read_reply, Plan& out) {
  if (!base.present()) {
    if (!mutated(Mutation::kRecoverWithoutWriting)) plan_state(Type::kNone, 0, {}, out);
    out.reply = kNil;
  } else if (read_reply.empty()) {
    out.kind = Plan::Kind::kRead;
    wire::append_bulk(out.arguments, "GET");
    wire::append_bulk(out.arguments, command.key());
    out.argument_count = 2;
  } else {
    if (!mutated(Mutation::kRecoverWithoutRewrite)) plan_mark(base, {}, out);
    out.reply = read_reply;
  }
}

}  // namespace

void plan_step(const redis::QuorumCommand& command, const BaseState& base,
               std::string_view read_reply, Plan& out) {
  out = {};
  switch (command.step().kind) {
    case redis::Step::Kind::kLock: return plan_lock(command, base, out);
    case redis::Step::Kind::kCommit:
      return plan_state(Type::kString, 0, command.arguments()[1], out);
    case redis::Step::Kind::kRelease: return plan_state(Type::kNone, 0, {}, out);
    case redis::Step::Kind::kRecover: return plan_recover(command, base, read_reply, out);
    default: return plan_end_of_lock(command, base, out);
  }
}

}  // namespace quorate::quorum
