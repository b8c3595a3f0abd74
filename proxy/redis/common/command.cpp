#include "proxy/redis/common/command.h"

namespace quorate::redis {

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

}  // namespace quorate::redis
