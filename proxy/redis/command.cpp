#include "proxy/redis/command.h"

namespace quorate::relay {

using wire::CommandFlag;
using wire::CommandSpec;
using wire::RedisCommand;

bool may_write(const CommandSpec& spec) {
  if (spec.flags.has(CommandFlag::kReadonly) || spec.name.ends_with("|help")) return false;
  switch (spec.id) {
    case RedisCommand::kPing:
    case RedisCommand::kEcho:
    case RedisCommand::kTime:
    case RedisCommand::kLastsave:
    case RedisCommand::kInfo:
    case RedisCommand::kLolwut:
    case RedisCommand::kRole:
    case RedisCommand::kCommand:
    case RedisCommand::kCommandCount:
    case RedisCommand::kCommandDocs:
    case RedisCommand::kCommandGetkeys:
    case RedisCommand::kCommandInfo:
    case RedisCommand::kCommandList:
    case RedisCommand::kConfigGet:
    case RedisCommand::kScriptExists:
    case RedisCommand::kFunctionStats:
    case RedisCommand::kFunctionList:
    case RedisCommand::kFunctionDump: return false;
    default: return true;
  }
}

JoinKind join_kind(wire::ReplyJoin how) {
  switch (how) {
    case wire::ReplyJoin::kByPosition: return JoinKind::kElements;
    case wire::ReplyJoin::kSum: return JoinKind::kSum;
    case wire::ReplyJoin::kMinimum: return JoinKind::kMinimum;
    case wire::ReplyJoin::kEachMinimum: return JoinKind::kEachMinimum;
    case wire::ReplyJoin::kConcatenate: return JoinKind::kConcat;
    case wire::ReplyJoin::kFirstNonNil: return JoinKind::kFirstNonNil;
    case wire::ReplyJoin::kFirstSuccess: return JoinKind::kFirstSuccess;
    case wire::ReplyJoin::kNone:
    case wire::ReplyJoin::kAllOk:
    case wire::ReplyJoin::kSame: break;
  }
  return JoinKind::kFirst;
}

bool frame_again(std::string_view request, wire::Request& framed) {
  const wire::RequestLimits limits{.count = limits::kMultibulkCount,
                                   .bulk = static_cast<int64_t>(limits::kBulkBytes)};
  return wire::frame_request(request.data(), request.data() + request.size(), limits, framed) ==
             wire::RequestStatus::kComplete &&
         !framed.arguments.empty();
}

}  // namespace quorate::relay
