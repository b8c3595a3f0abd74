#include "proxy/redis/quorum/quorum_data_commands.h"

#include <string_view>
#include <utility>

#include "backends/wire/key_walk.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/release.h"
#include "consensus/base/saturating.h"
#include "consensus/base/text.h"
#include "proxy/quorum/limits.h"
#include "proxy/redis/common/errors.h"

namespace quorate::redis {

using wire::CommandSpec;
using wire::RedisCommand;

DispatchResult QuorumDataCommands::submit(const Command& command) {
  Session& session = command.session;
  if (names_reserved_key(command)) return replies_.refuse(session, kReservedKey);
  const auto refusal = quorum_command_.assign(command.spec, command.arguments,
                                              relay_.pools[session.pool].plan->name);
  if (refusal == "ERR DB index is out of range")
    relay_.meter.expect_refusal(link::RefusalReason::kDatabase);
  if (refusal) return replies_.refuse(session, *refusal);
  return submit_operation(session, quorum_command_);
}

DispatchResult QuorumDataCommands::submit_operation(Session& session, QuorumCommand& operation) {
  const DispatchResult progress = quorum_driver_.operations().submit(session, operation);
  if (operation.size() > quorum::limits::kWarmBytes) base::release(operation);
  return progress;
}

DispatchResult QuorumDataCommands::split(const Command& command) {
  Session& session = command.session;
  const CommandSpec& spec = command.spec;
  if (names_reserved_key(command)) return replies_.refuse(session, kReservedKey);
  const bool elements = spec.id == RedisCommand::kMget;
  if (command.arguments.size() == 2 && !elements) return submit(command);
  const auto keys = command.arguments.subspan(1);
  if (keys.size() * kBytesOfPart > relay_.pools[session.pool].plan->limits.max_split) {
    return replies_.refuse(session,
                           "ERR more keys than max_split has room for: say it in several commands");
  }
  if (!quorum_driver_.multi_key().has_room(session, keys.size(), command.raw.size()))
    return Wait::kBackend;
  Join& join = relay_.joins.open(session, elements ? JoinKind::kValues : JoinKind::kParts,
                                 static_cast<uint32_t>(keys.size()), false);
  join.is_write = !elements && spec.id != RedisCommand::kExists && spec.id != RedisCommand::kTouch;
  quorum_driver_.multi_key().submit_each(session, join,
                                         elements ? *wire::find_command("GET") : spec, keys);
  return kDone;
}

DispatchResult QuorumDataCommands::list(const Command& command) {
  Session& session = command.session;
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  quorum::Listing::Wanted wanted;
  if (const auto error = quorum::Listing::parse(command.arguments, wanted)) {
    return replies_.refuse(session, *error);
  }
  const DispatchResult progress = quorum_driver_.listings().begin(session, std::move(wanted));
  if (!progress.is_done()) return progress;
  if (session.slots.in_flight() != 0) session.hold_later_commands(Wait::kAnswered);
  return kDone;
}

void QuorumDataCommands::render(const Session& session, const Join& join, std::string& out) {
  if (join.lacks_memory) return wire::append_error(out, kNoMemoryForReply);
  if (join.is_too_large()) return wire::append_error(out, "ERR reply is larger than max_split");
  const auto& parts = join.memory.fragments;
  int64_t sum = 0;
  const relay::Fragment* error = nullptr;
  bool any_done = false;
  std::string values;
  for (const relay::Fragment& part : parts) {
    const std::string_view reply = part.reply;
    const bool nothing = join.kind == JoinKind::kValues && reply.starts_with("-WRONGTYPE");
    if (reply.starts_with('-') && !nothing) {
      if (error == nullptr || reply.starts_with("-INDETERMINATE")) error = &part;
      continue;
    }
    any_done = true;
    if (join.kind == JoinKind::kValues) {
      if (nothing) {
        wire::append_null(values, is_resp3(session));
      } else {
        values.append(reply);
      }
    } else if (reply.starts_with(':')) {
      const auto count = base::parse_integer<int64_t>(reply.substr(1, reply.size() - 3));
      sum = base::saturating_add(sum, count.value_or(0));
    }
  }
  if (error != nullptr) {
    const bool in_part = join.is_write && any_done && !error->reply.starts_with("-INDETERMINATE");
    if (in_part) out.append("-INDETERMINATE executed in part: ").append(error->reply, 1);
    if (!in_part) out.append(error->reply);
  } else if (join.kind == JoinKind::kValues) {
    wire::append_array(out, parts.size());
    out.append(values);
  } else {
    wire::append_integer(out, sum);
  }
}

bool QuorumDataCommands::names_reserved_key(const Command& command) {
  for (const auto key : wire::KeyWalk(command.spec, command.arguments)) {
    if (command.arguments[key.index].starts_with(acceptor::kReservedPrefix)) {
      return !command.session.is_canary;  // the dispatcher has checked a canary's key
    }
  }
  return false;
}

}  // namespace quorate::redis
