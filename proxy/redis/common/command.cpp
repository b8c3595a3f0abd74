#include "proxy/redis/common/command.h"

#include "backends/wire/key_walk.h"

namespace quorate::redis {

std::vector<SortPattern> sort_patterns_of(const wire::CommandSpec& spec, Arguments arguments) {
  // A renamed SORT is a learned command: it has this name, but no RedisCommand.
  if (spec.name != "sort" && spec.name != "sort_ro") return {};
  std::vector<SortPattern> patterns;
  for (size_t i = 2; i + 1 < arguments.size(); ++i) {
    const bool is_by = wire::is_option(arguments[i], "BY");
    if (wire::is_option(arguments[i], "STORE")) {
      ++i;
    } else if (is_by || wire::is_option(arguments[i], "GET")) {
      const std::string_view pattern = arguments[++i];
      const size_t star = pattern.find('*');
      if (star != pattern.npos) patterns.push_back({is_by ? "BY" : "GET", pattern.substr(0, star)});
    }
  }
  return patterns;
}

bool needs_all_backends(const wire::CommandSpec& spec, Arguments arguments) {
  const auto to = wire::route_of(spec, arguments).to;
  return spec.id != wire::RedisCommand::kScriptLoad &&
         (to == wire::RouteClass::kAllBackends || to == wire::RouteClass::kByCursor);
}

std::string_view key_pattern_of(wire::RedisCommand id, Arguments arguments) {
  std::string_view pattern = id == wire::RedisCommand::kKeys ? arguments[1] : "*";
  for (size_t i = 2; i + 1 < arguments.size(); i += 2) {
    if (wire::is_option(arguments[i], "MATCH")) pattern = arguments[i + 1];
  }
  return pattern;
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

bool has_changed_key(wire::RedisCommand id, std::string_view reply) {
  using enum wire::RedisCommand;
  switch (id) {
    case kSet:
    case kMset:
    case kSetex:
    case kPsetex:
    case kHmset:
    case kLset: return reply.starts_with('+');
    case kAppend:
    case kDecr:
    case kDecrby:
    case kHincrby:
    case kHset:
    case kIncr:
    case kIncrby:
    case kLpush:
    case kRpush: return reply.starts_with(':');
    case kDel:
    case kExpire:
    case kExpireat:
    case kHdel:
    case kHsetnx:
    case kLrem:
    case kMsetnx:
    case kPersist:
    case kPexpire:
    case kPexpireat:
    case kSadd:
    case kSetnx:
    case kSrem:
    case kUnlink:
    case kZadd:
    case kZrem: return reply.starts_with(':') && reply != ":0\r\n";
    default: return false;
  }
}

bool frame_again(std::string_view request, wire::Request& framed) {
  const wire::RequestLimits limits{.count = limits::kMultibulkCount,
                                   .bulk = static_cast<int64_t>(limits::kBulkBytes)};
  return wire::frame_request(request.data(), request.data() + request.size(), limits, framed) ==
             wire::RequestStatus::kComplete &&
         !framed.arguments.empty();
}

const wire::CommandSpec* frame_first(std::string_view request, wire::Request& framed) {
  if (!frame_again(request, framed)) return nullptr;
  const auto lookup = wire::look_up_command(framed.arguments);
  return lookup.error == wire::CommandError::kNone ? lookup.spec : nullptr;
}

}  // namespace quorate::redis
